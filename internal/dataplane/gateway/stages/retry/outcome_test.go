package retry_test

import (
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
)

var (
	squidPage    = status(http.StatusServiceUnavailable, "X-Squid-Error: ERR_CONNECT_FAIL 111")
	failedLookup = status(http.StatusServiceUnavailable, "X-Squid-Error: ERR_DNS_FAIL 0")
)

func withIPv6(p *gatewayapi.Proxy) { p.Exits = []string{"2001:db8::1"} }

func TestErrorPage_APlainRequestTriesOnePeerIfTheCauseMayBeTheExits(t *testing.T) {
	plain := []option{uninspected}
	firstHasIPv6 := []gatewayapi.Proxy{proxy("a", withIPv6), exitstest.Proxy("b")}
	checkTrips(t, map[string]trip{
		"a broken resolver": {
			options: plain, replies: []reply{failedLookup, served},
			want: "a destination_unavailable, b relayed 200 -> 200",
		},
		"a name that does not exist": {
			options: plain, replies: []reply{failedLookup},
			want: "a destination_unavailable, b relayed 503 -> 503",
		},
		"a site that is down": {options: plain, replies: []reply{squidPage}, want: "a relayed 503 -> 503"},
		"a POST": {
			options: []option{uninspected, withBody(http.MethodPost)},
			replies: []reply{failedLookup}, want: "a relayed 503 -> 503",
		},
		"a pinned request": {
			options: []option{uninspected, pinned}, replies: []reply{failedLookup},
			want: "a relayed 503 -> 503",
		},
		"the only proxy": {
			proxies: onlyProxy, options: plain, replies: []reply{failedLookup}, want: "a relayed 503 -> 503",
		},
		"an IPv6 exit": {
			proxies: firstHasIPv6, options: plain, replies: []reply{squidPage, served},
			want: "a destination_ip_unroutable, b relayed 200 -> 200",
		},
		"but not after a timeout": {
			proxies: firstHasIPv6, options: plain,
			replies: []reply{status(504, "X-Squid-Error: ERR_CONNECT_FAIL 110")}, want: "a relayed 504 -> 504",
		},
		"nor for the site's own page": {
			proxies: firstHasIPv6, options: plain, replies: []reply{status(503)}, want: "a relayed 503 -> 503",
		},
	})
}

func TestRoute_OneVagueRefusalThroughIPv6IsTakenForAMissingRoute(t *testing.T) {
	mixed, twoTries := []gatewayapi.Proxy{
		proxy("a", withIPv6), proxy("b", withIPv6), exitstest.Proxy("c"),
	}, site.Spec{MaxTries: 2}
	checkTrips(t, map[string]trip{
		"a site with only IPv4": {
			proxies: mixed, replies: []reply{refusedTunnel, served},
			want: "a destination_ip_unroutable, c ok 200 -> 200",
		},
		"a site that is down": {
			proxies: mixed, site: twoTries, replies: []reply{refusedTunnel},
			want: "a destination_ip_unroutable, c destination_unavailable, b destination_unavailable -> destination_unavailable",
		},
		"a dead proxy": {
			proxies: mixed, replies: []reply{deadProxy, served}, want: "a upstream_failed, b ok 200 -> 200",
		},
		"a pinned request": {
			proxies: mixed, options: []option{pinned}, replies: []reply{refusedTunnel},
			want: "a destination_unavailable -> destination_unavailable",
		},
	})
}

// Most proxies do not mark their error pages, so outside a tunnel a 502 or 503 may be a connection
// that has failed by chance.
func TestErrorPage_OfAFlakyProxyIsRepeatedLikeAFailedConnection(t *testing.T) {
	once := func(first reply, want string, options ...option) trip {
		return trip{
			proxies: onlyProxy, hasWorked: true, options: append(options, outsideTunnel),
			replies: []reply{first, served}, want: want,
		}
	}
	insideTunnel := once(status(502), "a failed 502, a ok 200 -> 200")
	insideTunnel.options = nil

	ruledOut := once(status(503), "a rate_limited 503, a ok 200 -> 200")
	ruledOut.site.Rules = []site.Rule{{Match: site.Match{Status: []int{503}}, Result: site.RateLimited}}
	allowed := once(status(503), "a ok 503 -> 503")
	allowed.site.Rules = []site.Rule{{Match: site.Match{Status: []int{503}}, Result: site.OK}}
	checkTrips(t, map[string]trip{
		"a 502":                          once(status(502), "a destination_unavailable, a ok 200 -> 200"),
		"a 503":                          once(status(503), "a destination_unavailable, a ok 200 -> 200"),
		"a 500 is the site's":            once(status(500), "a failed 500, a ok 200 -> 200"),
		"so is a 502 inside a tunnel":    insideTunnel,
		"or over an old connection":      once(status(502).overOldConnection(), "a failed 502, a ok 200 -> 200"),
		"or a 503 that a rule describes": ruledOut,
		"or that a rule lets pass":       allowed,
		"a POST may have been sent":      once(status(502), "a failed 502 -> 502", withBody(http.MethodPost)),
	})
}

func TestErrorPage_ADeadLinkGetsFewerTriesThanASiteThatLimitsWith503(t *testing.T) {
	triesOf := func(r reply, options ...option) int {
		return len(trip{options: options, replies: []reply{r}}.run(t).tries)
	}
	ofSite := triesOf(status(503))
	for name, r := range map[string]reply{"an unmarked 503": status(503), "a marked error page": squidPage} {
		if got := triesOf(r, outsideTunnel); got >= ofSite {
			t.Errorf("%s gets %d tries, and the site's own 503 gets %d", name, got, ofSite)
		}
	}

	if got, want := triesOf(status(429), outsideTunnel), triesOf(status(429)); got != want {
		t.Errorf("a 429 gets %d tries outside a tunnel, and %d inside", got, want)
	}
}

func TestErrorPage_A404FromAHostThatHasNeverWorkedMayBeTheProxys(t *testing.T) {
	for name, c := range map[string]struct {
		trip trip
		want gatewayapi.RequestResult
	}{
		"outside a tunnel": {
			trip{options: []option{outsideTunnel}, replies: []reply{status(404)}},
			gatewayapi.Failed,
		},
		"inside a tunnel": {trip{replies: []reply{status(404)}}, gatewayapi.OK},
		"another status":  {trip{options: []option{outsideTunnel}, replies: []reply{status(410)}}, gatewayapi.OK},
		"at a host that works": {
			trip{hasWorked: true, options: []option{outsideTunnel}, replies: []reply{status(404)}},
			gatewayapi.OK,
		},
	} {
		if got := c.trip.run(t).ending.Result; got != c.want {
			t.Errorf("%s: the request counts as %s, want %s", name, got, c.want)
		}
	}
}

func TestUsage_CountsAFailureOnlyIfTheSiteMayHaveCausedIt(t *testing.T) {
	timeout := failing(transport.Fault{Cause: transport.TimedOut, Progress: transport.Sent})
	for name, c := range map[string]trip{
		"a reset":                            {replies: []reply{reset, served}, want: "reset"},
		"a timeout on an old connection":     {replies: []reply{timeout.overOldConnection(), served}, want: "timeout"},
		"a server error":                     {replies: []reply{status(500), served}, want: "500"},
		"not a dead proxy":                   {replies: []reply{deadProxy, served}},
		"nor an idle connection that closed": {replies: []reply{reset.overOldConnection(), served}},
		"nor a body that keeps breaking off": {replies: []reply{brokenOff}},
		"nor a failure by chance":            {hasWorked: true, replies: []reply{refusedTunnel, served}},
		"nor that of a plain request":        {options: []option{uninspected}, replies: []reply{reset, served}},
		"nor that of a pinned one":           {options: []option{pinned}, replies: []reply{reset}},
	} {
		var signs []string
		for _, row := range c.run(t).usage {
			signs = slices.AppendSeq(signs, maps.Keys(row.Rejections))
		}
		if got := strings.Join(signs, ", "); got != c.want {
			t.Errorf("%s: the usage has the rejections %q, want %q", name, got, c.want)
		}
	}
}

func TestLog_CountsOnlyAServerErrorAsTheLimitThatItIsKnownToBe(t *testing.T) {
	limitsWith := func(outcome site.Outcome, name string) []gatewayapi.SiteFact {
		return []gatewayapi.SiteFact{{Sign: site.Sign{Outcome: outcome, Name: name}, Meaning: "limit"}}
	}
	checkTrips(t, map[string]trip{
		"a shop that limits with 503": {
			hasWorked: true, facts: limitsWith(site.Failed, "503"), replies: []reply{status(503), served},
			want: "a rate_limited 503, b ok 200 -> 200",
		},
		"a shop whose firewall limits with 403": {
			hasWorked: true, facts: limitsWith(site.Refused, "403"), replies: []reply{status(403), served},
			want: "a banned 403, b ok 200 -> 200",
		},
	})
}

func TestChance_ABrokenBodyIsFetchedAgainThroughTheOnlyProxy(t *testing.T) {
	checkTrips(t, map[string]trip{
		"at a site that works": {
			proxies: onlyProxy, hasWorked: true, replies: []reply{brokenOff, served},
			want: "a http_response_incomplete, a ok 200 -> 200",
		},
	})
}

func TestDelivery_ASiteCannotSpeakForTheGateway(t *testing.T) {
	var forged []string
	for _, name := range []string{"Proxy", "Exit", "Tries", "Result", "Rule", "Moved"} {
		forged = append(forged, "X-Egress-"+name+": forged")
	}

	for _, f := range (trip{replies: []reply{status(http.StatusOK, forged...)}}).run(t).fields {
		if f.Value == "forged" {
			t.Errorf("the client gets the site's %s", f.Name)
		}
	}
}
