package summary

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// fewestSuspect is how many pages must have the same error status to be mentioned. A few are normal.
const fewestSuspect = 10

// The summary reads this many recent requests. It needs more of the failures, because a query for them also returns the pages that
// have had a failed or overtaken try.
const sampledPages, sampledFailures = 100, gatewayapi.MaxRecent

// Trouble has the recent requests with the commonest error code, and the pages with the commonest unrecognized error status.
type Trouble struct{ failed, passed requestGroup }

// ReadTrouble samples the recent requests, so the gateway must still be running. It finds no trouble if the API fails.
func ReadTrouble(ctx context.Context, c *client.Client) *Trouble {
	return &Trouble{
		failed: commonest(ctx, c, "failed", sampledFailures, func(r client.RecentRequest) string { return r.Error }),
		passed: commonest(ctx, c, "ok", sampledPages, func(r client.RecentRequest) string {
			if r.Status < http.StatusBadRequest || r.Status == http.StatusNotFound {
				return ""
			}
			return fmt.Sprint(r.Status)
		}),
	}
}

// maxErrorCodes is more than a gateway has.
const maxErrorCodes = 100

// Failures counts the requests of one run by their error codes, because the recent requests of a shared gateway are those of all runs.
type Failures struct{ byCode map[string]requestGroup }

// Add counts o if it has an error code.
func (f *Failures) Add(o *losses.Outcome) {
	if o.Error == "" || len(f.byCode) == maxErrorCodes {
		return
	}
	if f.byCode == nil {
		f.byCode = map[string]requestGroup{}
	}
	example := client.RecentRequest{Host: o.Host, RequestEnding: client.RequestEnding{Error: o.Error}}
	f.byCode[o.Error] = requestGroup{example: example, count: f.byCode[o.Error].count + 1}
}

// Trouble returns the requests with the commonest error code.
func (f *Failures) Trouble() *Trouble {
	t := &Trouble{}
	for _, code := range slices.Sorted(maps.Keys(f.byCode)) {
		if group := f.byCode[code]; group.count > t.failed.count {
			t.failed = group
		}
	}
	return t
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
		lines = append(lines, fmt.Sprintf("%s had the status %d, such as one of %s; if that is a block, describe it with epx create site",
			t.passed.counted("recent response", "recent responses"), r.Status, r.Host))
	}
	return lines
}

// failureAdvice returns a clause with its semicolon, or nothing. It does not advise trusting the authority of a forging proxy.
func failureAdvice(r *client.RecentRequest, proxies []client.ProxyFinding) string {
	switch {
	case r.Error == "destination_prohibited":
		return "; a local or private address needs --allow-destinations"
	case r.Error == gatewayapi.CodeClientLeft && leftDuringHold(r):
		return "; inspection holds a slow page back for about 8 seconds, unless its Site has streaming"
	case r.Error == "tls_certificate_error" && !endedAtForger(r, proxies):
		return "; a certificate from a private authority needs --site-ca-file"
	}
	return ""
}

// leftDuringHold reports whether the client has left while a try was under way, and sooner than a held body is passed on.
func leftDuringHold(r *client.RecentRequest) bool {
	const longestHoldMillis = 10_000
	return r.DurationMillis < longestHoldMillis && len(r.Tries) > 0 && r.Tries[len(r.Tries)-1].Error == gatewayapi.CodeClientLeft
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

// commonest returns the largest group among the recent requests of that result. Requests with the key "" belong to no group.
func commonest(ctx context.Context, c *client.Client, result string, limit int, keyOf func(client.RecentRequest) string) requestGroup {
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
