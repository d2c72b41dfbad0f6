package usage

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// mostNamed bounds the groups that a note names.
const mostNamed = 5

// bill is the output of epx usage.
type bill struct {
	Since time.Time      `json:"since"`
	Until time.Time      `json:"until"`
	By    client.UsageBy `json:"by"`
	Rows  []billRow      `json:"rows"`
	// Omitted counts the rows beyond --limit, which Total includes.
	Omitted int     `json:"omitted"`
	Total   billRow `json:"total"`
	// UnpricedGroups have carried traffic that is in no cost.
	UnpricedGroups []string `json:"unpricedGroups"`
}

type billRow struct {
	Name     string `json:"name"`
	Requests int64  `json:"requests"`
	Pages    int64  `json:"pages"`
	// Blocked counts inspected requests, and BlockedTries also those responses that a retry has
	// hidden from the client.
	Blocked       int64        `json:"blocked"`
	Tries         int64        `json:"tries"`
	BlockedTries  int64        `json:"blockedTries"`
	Failures      int64        `json:"failures"`
	Refused       int64        `json:"refused"`
	Bytes         int64        `json:"bytes"`
	LatencyMillis int64        `json:"latencyMillis"`
	TrafficCost   money.Amount `json:"trafficCost"`
	HourlyCost    money.Amount `json:"hourlyCost"`
	Cost          money.Amount `json:"cost"`
	// CostUnknown says that Cost is 0 only because the traffic had no price.
	CostUnknown bool `json:"costUnknown"`
	// BlockedShare is nil without inspected requests, and CostPer1000 without pages or a known cost.
	BlockedShare *float64      `json:"blockedShare"`
	CostPer1000  *money.Amount `json:"costPer1000Pages"`
	// Cache is left out unless the cache has saved something, or would have.
	Cache gatewayapi.CacheUse `json:"cache,omitzero"`
}

// unpricedGroups returns the groups that have carried bytes at no cost. The operator does not tell
// a price of 0 from none.
func unpricedGroups(byGroup client.UsageReport) []string {
	groups := []string{}
	for _, u := range byGroup.Usage {
		if u.Cost == "0" && u.BytesUp+u.BytesDown > 0 {
			groups = append(groups, u.Key)
		}
	}
	return groups
}

func billOf(report client.UsageReport, by client.UsageBy, unpriced []string) (*bill, error) {
	b := &bill{
		Since: report.Since, Until: report.Until, By: by, Rows: make([]billRow, len(report.Usage)),
		Total: billRow{Name: "(total)"}, UnpricedGroups: unpriced,
	}
	for i, u := range report.Usage {
		r := &b.Rows[i]
		*r = billRow{
			Name: u.Key, Requests: u.Connections, Pages: u.Results.OK,
			Blocked: u.Results.Blocked(), Tries: u.Results.Tries,
			BlockedTries: u.Results.BlockedTries, Failures: u.Failures, Refused: u.Refused,
			Bytes: u.BytesUp + u.BytesDown, LatencyMillis: u.LatencyMillis,
		}

		var cacheErr error
		r.Cache, cacheErr = diagnosis.CacheUseOf(u.Cache)
		if err := cmp.Or(cacheErr, r.TrafficCost.UnmarshalText([]byte(u.TrafficCost)),
			r.HourlyCost.UnmarshalText([]byte(u.HourlyCost))); err != nil {
			return nil, fmt.Errorf("%w: a cost %w", client.ErrBadAnswer, err)
		}
		b.derive(r)
		b.Total.add(r)
	}

	b.derive(&b.Total)
	if isByTime(by) { // the report is sorted by key
		return b, nil
	}

	slices.SortFunc(b.Rows, func(x, y billRow) int {
		return cmp.Or(cmp.Compare(y.Cost, x.Cost), cmp.Compare(y.Bytes, x.Bytes),
			cmp.Compare(y.Refused, x.Refused), strings.Compare(x.Name, y.Name))
	})
	return b, nil
}

// keep drops the rows beyond limit, unless that is 0. Of days and hours, it drops the earliest.
func (b *bill) keep(limit int) {
	if limit == 0 || len(b.Rows) <= limit {
		return
	}

	b.Omitted = len(b.Rows) - limit
	if isByTime(b.By) {
		b.Rows = b.Rows[b.Omitted:]
	} else {
		b.Rows = b.Rows[:limit]
	}
}

// beginsAfter reports whether the operator keeps nothing of a range that ends at until, which is
// zero for now.
func (b *bill) beginsAfter(until time.Time) bool { return !until.IsZero() && !b.Since.Before(until) }

// noteGaps says what the bill leaves out of the requested range.
func (b *bill) noteGaps(notes io.Writer, since, until time.Time) {
	firstDay := b.Since.UTC().Format(time.DateOnly)
	if b.By == client.UsageByHour && b.Since.After(since) {
		fmt.Fprintln(notes, "Warning: the operator keeps hours for only two days; use --by day for earlier ones.")
	} else if b.beginsAfter(until) {
		fmt.Fprintf(notes,
			"Warning: nothing of that range is kept, because the operator keeps no usage from before %s.\n",
			firstDay)
	} else if b.Since.After(since) {
		fmt.Fprintf(notes, "Warning: the range begins on %s, because the operator keeps no earlier usage.\n", firstDay)
	}

	if b.Omitted > 0 {
		fmt.Fprintln(notes, output.Counted(b.Omitted, "more row is", "more rows are"), "listed with --limit 0.")
	}
	if len(b.UnpricedGroups) == 0 {
		return
	}

	named := b.UnpricedGroups[:min(len(b.UnpricedGroups), mostNamed)]
	groups := output.Printable(strings.Join(named, ", "), "")
	if more := len(b.UnpricedGroups) - len(named); more > 0 {
		groups += " and " + output.Counted(more, "more group", "more groups")
	}
	fmt.Fprintf(notes, "The costs leave out the traffic through %s, which had no price.\n", groups)
}

func (r *billRow) add(more *billRow) {
	r.Requests += more.Requests
	r.Pages += more.Pages
	r.Blocked += more.Blocked
	r.Tries += more.Tries
	r.BlockedTries += more.BlockedTries
	r.Failures += more.Failures
	r.Refused += more.Refused
	r.Bytes += more.Bytes
	r.Cache.Add(more.Cache)
	r.LatencyMillis += more.LatencyMillis
	r.TrafficCost = r.TrafficCost.Plus(more.TrafficCost)
	r.HourlyCost = r.HourlyCost.Plus(more.HourlyCost)
}

func (b *bill) derive(r *billRow) {
	r.Cost = r.TrafficCost.Plus(r.HourlyCost)
	r.CostUnknown = r.Cost == 0 && r.Bytes > 0 && len(b.UnpricedGroups) > 0
	results := client.UsageResults{OK: r.Pages, Banned: r.Blocked, Tries: r.Tries, BlockedTries: r.BlockedTries}
	if inspected := diagnosis.Responded(results, r.Failures); inspected > 0 {
		r.BlockedShare = new(float64(r.Blocked) / float64(inspected))
	}
	if r.Pages > 0 && !r.CostUnknown {
		r.CostPer1000 = new(new(money.Till).Share(r.Cost, 1000, r.Pages))
	}
}
