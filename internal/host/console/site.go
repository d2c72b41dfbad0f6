package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// busiestExits and recentRequests are the numbers of rows on the page of a site.
const busiestExits, recentRequests = 5, 20

// isHost reports whether key is a host in its canonical spelling. Keys such as (other) are not.
func isHost(key string) bool {
	host, err := client.CanonicalTarget(key)
	return err == nil && host == key
}

// resultFilters are the results that recent requests can be filtered by. The first selects all.
func resultFilters() []string { return []string{"", "banned", "rate_limited", "failed"} }

// siteFeeds are what only the page of one site needs.
type siteFeeds struct {
	pastFeeds
	exits     *feed[client.Activity]
	current   *feed[client.Activity]
	standings *feed[standings]
	// history is by window.Name, and requests by result.
	history  map[string]*feed[[]client.UsageStep]
	requests map[string]*feed[client.RecentRequests]
}

func (c *Console) newSiteFeeds(host string) *siteFeeds {
	f := &siteFeeds{
		history:  map[string]*feed[[]client.UsageStep]{},
		requests: map[string]*feed[client.RecentRequests]{},
	}
	f.pastFeeds = c.newPastFeeds(host)
	f.exits = &feed[client.Activity]{what: "current traffic",
		fetch: func(ctx context.Context) (client.Activity, error) {
			now, err := c.o.API.Activity(ctx, client.ActivityQuery{
				By:    client.ActivityByExit,
				Site:  host,
				Limit: busiestExits,
			})
			now.Rows = slices.DeleteFunc(now.Rows, func(r client.ActivityRow) bool { return c.hides(r.Key) })
			return now, err
		}}

	f.current = &feed[client.Activity]{what: "current traffic", leastPause: time.Second,
		fetch: func(ctx context.Context) (client.Activity, error) {
			return c.o.API.Activity(ctx, client.ActivityQuery{Site: host})
		}}
	f.standings = &feed[standings]{what: "usable exits", leastPause: time.Second,
		fetch: func(ctx context.Context) (standings, error) { return c.readStandings(ctx, host) }}

	for _, w := range windows() {
		f.history[w.Name] = &feed[[]client.UsageStep]{what: "traffic history",
			fetch: func(ctx context.Context) ([]client.UsageStep, error) {
				return collect(c.o.API.TargetHistory(ctx, host, w.length), nil)
			}}
	}

	for _, result := range resultFilters() {
		f.requests[result] = &feed[client.RecentRequests]{what: "recent requests",
			fetch: func(ctx context.Context) (client.RecentRequests, error) {
				return c.listRequests(ctx, client.RequestsQuery{Site: host, Result: result, Limit: recentRequests})
			}}
	}
	return f
}

// hides reports whether key is a proxy of a namespace that the console leaves out.
func (c *Console) hides(key string) bool {
	namespace, _, isProxy := strings.Cut(key, "/")
	return isProxy && !c.shows(namespace)
}

// listRequests returns the newest first.
func (c *Console) listRequests(ctx context.Context, q client.RequestsQuery) (client.RecentRequests, error) {
	recent, err := c.o.API.Requests(ctx, q)
	if err != nil {
		return client.RecentRequests{}, err
	}

	recent.Requests = slices.DeleteFunc(recent.Requests, func(r client.RecentRequest) bool {
		return slices.ContainsFunc(r.Tries, func(t client.RecentTry) bool { return c.hides(t.Proxy) })
	})
	for i, r := range recent.Requests {
		recent.Requests[i] = diagnosis.MarkForbidden(r)
	}
	slices.Reverse(recent.Requests)
	return *recent, nil
}

// resultBadge describes how a request or a try has ended.
func resultBadge(result string) badge {
	known := map[string]badge{
		"ok": {"OK", "ok"}, "banned": {"Banned", "bad"}, "rate_limited": {"Rate limited", "warn"},
		"relayed": {"Relayed", "idle"}, "failed": {"Failed", "failed"},
		diagnosis.Forbidden: {"Forbidden", "warn"},
	}
	return cmp.Or(known[result], badge{result, "idle"})
}

// endingBadge is resultBadge for a request or a try. The API lists a refusal and an overtaken try
// as failed, but nothing has gone wrong.
func endingBadge(e client.RequestEnding) badge {
	if gatewayapi.IsRefusal(e.Error) {
		return badge{"Refused", "idle"}
	}
	if e.Error == gatewayapi.CodeOvertaken {
		return badge{"Canceled", "idle"}
	}
	return resultBadge(e.Result)
}

// causeOf returns the error or the rule behind an ending, unless the rule only repeats the status.
func causeOf(e client.RequestEnding) string {
	if e.Rule == fmt.Sprint("status ", e.Status) {
		return errorInWords(e.Error)
	}
	return cmp.Or(errorInWords(e.Error), e.Rule)
}

// errorInWords keeps a code that the client has seen in a response, and explains the others.
func errorInWords(code string) string { return cmp.Or(diagnosis.Interruption(code), code) }

// verdictInWords says what a try that was not normal has turned out to mean, or nothing if that is
// unknown.
func verdictInWords(verdict string) string {
	return map[string]string{
		"refused": "exit blocked", "paused": "exit in cooldown", "forbidden": "URL forbidden",
		"occasional": "perhaps URL or chance", "old_cookies": "probably old cookies",
	}[verdict]
}

// siteGroup is a group of proxies as one site sees it.
type siteGroup struct {
	*groupRow
	// NextTrial is zero unless the site blocks the group.
	NextTrial time.Time
	// byVendor says that the group is blocked by its vendor instead.
	byVendor bool
	// Cooling counts the available proxies in cooldown for the site, and Requests what the group
	// has carried in the last seconds.
	Cooling  int
	Requests int64
}

// State says whether the group can carry the site's traffic.
func (g siteGroup) State(known standings) badge {
	switch state := g.groupRow.State(known); {
	case g.byVendor:
		return badge{"Not allowed", "bad"}
	case !g.NextTrial.IsZero():
		return badge{"Blocked", "bad"}
	case state == stateAvailable && g.Cooling == g.Available:
		return stateCooldown
	default:
		return state
	}
}

// siteGroups returns the blocked groups first, then those in use, and then the others. Each part
// has the lowest tier first.
func siteGroups(
	groups []*groupRow, site *siteRow, cooldowns []*client.Cooldown, inUse []client.GroupActivity,
) []siteGroup {
	type name struct{ namespace, name string }
	cooling := make(map[name]bool, len(cooldowns))
	for _, cd := range cooldowns {
		cooling[name{cd.Namespace, cd.Name}] = true
	}

	blocks, requests := map[string]client.BlockedGroup{}, map[string]int64{}
	for _, g := range site.Blocked {
		blocks[g.Namespace+"/"+g.Group] = g
	}

	for _, g := range inUse {
		requests[g.Group] += g.Requests
	}
	var blocked, used, others []siteGroup
	for _, g := range groups {
		block := blocks[g.Key]
		row := siteGroup{groupRow: g, NextTrial: block.NextTrialAt, byVendor: block.ByVendor, Requests: requests[g.Key]}
		for _, p := range g.proxies {
			if p.Unavailable == "" && (cooling[name{p.Namespace, p.Name}] || site.standings.isInCooldown(p.Namespace+"/"+p.Name)) {
				row.Cooling++
			}
		}

		switch {
		case !row.NextTrial.IsZero():
			blocked = append(blocked, row)
		case row.Requests > 0:
			used = append(used, row)
		default:
			others = append(others, row)
		}
	}
	return slices.Concat(blocked, used, others)
}

// sitePage returns nil if the path names no host. A host without traffic has a page too, because
// its traffic may be about to begin.
func sitePage(v *view) any {
	host := v.r.PathValue("host")
	v.Title = host
	if !isHost(host) {
		return nil
	}

	f := v.c.siteFeeds.get(host, v.c.newSiteFeeds)
	result := chosen(resultFilters(), func(r string) bool { return r == v.Query.Get("result") })
	all := readSites(v, fromAPI(v, f.standings))
	site := all.row(host)
	if own := fromAPI(v, f.current); len(own.Rows) > 0 { // The list of all sites has only the busiest.
		site.Now = &own.Rows[0]
	}

	cooldowns := all.cooldownsWhere(policy.Target{Host: host}.CoveredBy)
	now := fromAPI(v, f.exits)
	return map[string]any{
		"Site": site, "Findings": append(site.findings(), site.Trouble.poolFindings(v)...),
		"Now": now, "Today": today(v, client.UsageBySite),
		"Timeline":  newTimeline(readAPI(v, f.history[v.Window.Name]), v.Window.length, v.Window.siteStep),
		"Groups":    pageOf(v, "groups", siteGroups(fromAPI(v, v.c.feeds.groups), site, cooldowns, now.Total.Groups), 8),
		"Standings": all.standings, "Cooldowns": pageOf(v, "cooldowns", cooldowns, 10),
		"HeldBack": pageOf(v, "held", all.standings.heldBack, 10),
		"Hours":    pageOf(v, "hours", fromAPI(v, f.hours), pastRows),
		"Events":   pageOf(v, "events", fromAPI(v, f.events), pastRows),
		"Recent":   fromAPI(v, f.requests[result]), "Result": result, "Results": resultFilters(),
	}
}
