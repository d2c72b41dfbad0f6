package summary

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// fewestSuspect is how many pages must have the same error status to be mentioned. A few are normal.
const fewestSuspect = 10

// The summary reads this many recent requests. It needs more of the failures, because a query for
// them also returns the pages that have had a failed or overtaken try.
const sampledPages, sampledFailures = 100, gatewayapi.MaxRecent

// Trouble has the recent requests with the commonest error code, and the pages with the commonest
// unrecognized error status.
type Trouble struct{ failed, passed requestGroup }

// ReadTrouble samples the recent requests, so the gateway must still be running. It finds no
// trouble if the API fails.
func ReadTrouble(ctx context.Context, c *client.Client) *Trouble {
	return &Trouble{
		failed: commonest(ctx, c, "failed", sampledFailures, func(r client.RecentRequest) string { return r.Error }),
		passed: commonest(ctx, c, "ok", sampledPages, func(r client.RecentRequest) string {
			return suspectStatus(r.Status, r.Rule)
		}),
	}
}

// suspectStatus returns the status of a normal response as text if it may be a block, and otherwise "".
func suspectStatus(status int, rule string) string {
	isUsual := status == http.StatusNotFound || status == http.StatusRequestedRangeNotSatisfiable
	if status < http.StatusBadRequest || isUsual || site.IsOwnRule(rule) {
		return ""
	}
	return fmt.Sprint(status)
}

// Failures counts the requests of one run by their error codes and suspect statuses, because the
// recent requests of a shared gateway are those of all runs. Its zero value is ready for Add.
type Failures struct{ byCode, byStatus requestGroups }

// Add counts o if it has an error code or a suspect status.
func (f *Failures) Add(o *losses.Outcome) {
	example := client.RecentRequest{Host: o.Host, Status: o.Status, Error: o.Error}
	f.byCode.add(o.Error, &example)
	if o.Result == gatewayapi.OK {
		f.byStatus.add(suspectStatus(o.Status, o.Rule), &example)
	}
}

// Trouble returns the requests with the commonest error code, and those with the commonest suspect
// status.
func (f *Failures) Trouble() *Trouble {
	return &Trouble{failed: f.byCode.largest(), passed: f.byStatus.largest()}
}

// maxGroups is more than the error codes of a gateway, and than the error statuses that are in use.
const maxGroups = 100

// requestGroups counts requests by a key. Requests with the key "" belong to no group.
type requestGroups struct{ byKey map[string]requestGroup }

func (g *requestGroups) add(key string, r *client.RecentRequest) {
	group, isKnown := g.byKey[key]
	if key == "" || (!isKnown && len(g.byKey) == maxGroups) {
		return
	}
	if g.byKey == nil {
		g.byKey = map[string]requestGroup{}
	}
	g.byKey[key] = requestGroup{example: *r, count: group.count + 1}
}

func (g *requestGroups) largest() (largest requestGroup) {
	for _, key := range slices.Sorted(maps.Keys(g.byKey)) {
		if group := g.byKey[key]; group.count > largest.count {
			largest = group
		}
	}
	return largest
}

// Lines describes the trouble with its remedies. proxies are the gateway's findings about its proxies.
func (t *Trouble) Lines(proxies []client.ProxyFinding) (lines []string) {
	if t.failed.count > 0 {
		r := &t.failed.example
		ending := "got the error " + r.Error
		if text := diagnosis.Interruption(r.Error); text != "" {
			ending = "failed because " + text
		}
		lines = append(lines, fmt.Sprintf("%s %s, such as one for %s%s",
			t.failed.counted("recent request", "recent requests"), ending, r.Host, failureAdvice(r, proxies)))
	}

	if t.passed.count >= fewestSuspect {
		r := &t.passed.example
		advice := "if that is a block, describe it with " + diagnosis.BanStatusCommand(r.Host, fmt.Sprint(r.Status))
		if r.Status == http.StatusUnauthorized {
			advice = "the client has no valid login for them"
		}
		lines = append(lines, fmt.Sprintf("%s had the status %d, such as one of %s; %s",
			t.passed.counted("recent response", "recent responses"), r.Status, r.Host, advice))
	}
	return lines
}

// failureAdvice returns a clause with its semicolon, or nothing. It does not advise trusting the
// authority of a forging proxy.
func failureAdvice(r *client.RecentRequest, proxies []client.ProxyFinding) string {
	switch {
	case r.Error == gatewayapi.CodeDestinationProhibited && !forwardproxy.IsMetadataService(r.Host):
		return "; your own service belongs in NO_PROXY, and a private site needs --allow-destinations"
	case r.Error == gatewayapi.CodeClientLeft && leftDuringHold(r):
		return "; inspection holds a slow page back for about 8 seconds, unless its Site has streaming"
	case r.Error == "tls_certificate_error" && !endedAtForger(r, proxies):
		return "; a certificate from a private authority needs --site-ca-file"
	}
	return ""
}

// leftDuringHold reports whether the client has left while a try was under way, and sooner than a
// held body is passed on.
func leftDuringHold(r *client.RecentRequest) bool {
	const longestHoldMillis = 10_000
	return r.DurationMillis < longestHoldMillis && len(r.Tries) > 0 &&
		r.Tries[len(r.Tries)-1].Error == gatewayapi.CodeClientLeft
}

func endedAtForger(r *client.RecentRequest, proxies []client.ProxyFinding) bool {
	if len(r.Tries) == 0 {
		return false
	}
	last := r.Tries[len(r.Tries)-1].Proxy
	return slices.ContainsFunc(proxies, func(f client.ProxyFinding) bool {
		return f.Trait == string(gatewayapi.Forging) && f.Namespace+"/"+f.Name == last
	})
}

// requestGroup stands for the recent requests that have the same key.
type requestGroup struct {
	example client.RecentRequest
	count   int
	// partial says that the sample was full, so that older requests may have the key too.
	partial bool
}

func (g *requestGroup) counted(one, many string) string {
	if g.partial {
		return "at least " + output.Counted(g.count, one, many)
	}
	return output.Counted(g.count, one, many)
}

// commonest returns the largest group among the recent requests of that result. Requests with the
// key "" belong to no group.
func commonest(
	ctx context.Context, c *client.Client, result string, limit int, keyOf func(client.RecentRequest) string,
) requestGroup {
	recent, err := c.Requests(ctx, client.RequestsQuery{Result: result, Limit: limit})
	if err != nil {
		return requestGroup{}
	}

	largest := requestGroup{partial: len(recent.Requests) == limit}
	counts := map[string]int{}
	for _, r := range recent.Requests {
		key := keyOf(r)
		if key == "" || r.Result != result {
			continue
		}

		counts[key]++
		if counts[key] > largest.count {
			largest.example = r
			largest.count = counts[key]
		}
	}
	return largest
}
