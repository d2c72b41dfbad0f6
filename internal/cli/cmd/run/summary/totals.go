// Package summary puts the traffic and the commonest failures of a finished crawl into words, and
// into a document for scripts.
package summary

import (
	"cmp"
	"fmt"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// The cache is worth a line of advice if it would have saved a megabyte, and a fifth of the cost.
const leastAvoidableBytes, avoidableParts = 1_000_000, 5

// The probes' share is named once it exceeds one in probeParts of all bytes.
const probeParts = 10

// Totals is the usage of a run, with its probes.
type Totals struct {
	client.Usage
	// Pages is the count of the ledger of losses, which is stricter than Results.OK.
	Pages int64
	// ClientErrors counts the pages with a 4xx status.
	ClientErrors int64
	// Redirects counts the responses with a 3xx status other than 304.
	Redirects int64
	cost      money.Amount
	cache     gatewayapi.CacheUse
	// probeBytes is the part of BytesUp and BytesDown that probes have caused.
	probeBytes int64
}

// NewTotals returns the pages of a run without any usage.
func NewTotals(l *losses.Ledger) Totals {
	return Totals{Pages: l.Pages(), ClientErrors: l.ClientErrors(), Redirects: l.Redirects()}
}

// TotalsOfRun takes what a shared gateway has counted for one run.
func TotalsOfRun(u gatewayapi.Usage, l *losses.Ledger) Totals {
	t, r := NewTotals(l), u.Results
	t.cost = u.Cost
	t.cache = u.Cache
	t.Usage = client.Usage{
		Connections: u.Connections, Failures: u.Failures, Refused: u.Refused,
		BytesUp: u.BytesUp, BytesDown: u.BytesDown,
		Results: client.UsageResults{
			OK:           r.OK,
			Banned:       r.Banned,
			RateLimited:  r.RateLimited,
			Tries:        r.Tries,
			BlockedTries: r.BlockedTries,
		},
	}
	return t
}

// Add counts one row of a usage report by principal.
func (t *Totals) Add(u client.UsageCost) {
	t.Connections += u.Connections
	t.Failures += u.Failures
	t.Refused += u.Refused
	t.BytesDown += u.BytesDown
	t.BytesUp += u.BytesUp
	diagnosis.AddResults(&t.Results, u.Results)
	if u.Key == usage.Probes {
		t.probeBytes += u.BytesUp + u.BytesDown
	}

	cost, _ := money.Parse(cmp.Or(u.Cost, "0")) // it is the number that the engine has just written
	t.cost += cost
	cached, _ := diagnosis.CacheUseOf(u.Cache) // so are these
	t.cache.Add(cached)
}

// other counts the responses that the gateway has passed on as normal, and that are no pages.
func (t *Totals) other() int64 { return max(t.Results.OK-t.Pages, 0) }

func (t *Totals) String() string {
	text := fmt.Sprintf("%s, %d failed", output.Counted(int(t.Connections), "connection", "connections"), t.Failures)
	if t.Connections == 0 {
		text = "no request has reached a proxy"
	}

	if r := t.Results; r != (client.UsageResults{}) {
		text = fmt.Sprintf("%s, %d blocked, %d failed",
			output.Counted(int(t.Pages), "page", "pages"), r.Blocked(), t.Failures)
		if other := t.other(); other > 0 {
			text += ", " + output.Counted(int(other), "other response", "other responses")
		}
		text += fmt.Sprintf("; %d of %d tries were blocked", r.BlockedTries, r.Tries)
	}

	if t.Refused > 0 {
		text += fmt.Sprintf("; %d refused by a Site", t.Refused)
	}

	bytes := t.BytesUp + t.BytesDown
	text += "; " + output.Volume(bytes) + "B"
	if t.cost > 0 {
		text += " at a cost of " + t.cost.Brief()
	}
	if t.probeBytes > bytes/probeParts {
		text += fmt.Sprintf("; health checks took %.0f%% of the bytes", 100*float64(t.probeBytes)/float64(bytes))
	}
	return text
}

// CacheLine says what the cache has saved, or that it would have saved much. Otherwise it returns "".
func (t *Totals) CacheLine() string {
	switch c := t.cache; {
	case c.Hits > 0:
		return fmt.Sprintf("the cache served %s, which saved %s",
			output.Counted(int(c.Hits), "request", "requests"), saving(c.SavedBytes, c.SavedCost))
	case c.AvoidableBytes >= leastAvoidableBytes && c.AvoidableCost >= t.cost/avoidableParts:
		return "the same scripts, styles and fonts were fetched repeatedly; --cache would have saved about " +
			saving(c.AvoidableBytes, c.AvoidableCost)
	}
	return ""
}

func saving(bytes int64, cost money.Amount) string {
	if cost == 0 {
		return output.Volume(bytes) + "B"
	}
	return output.Volume(bytes) + "B and a cost of " + cost.Brief()
}
