package cli

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/internal/money"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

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
	// Blocked counts inspected requests, and BlockedTries also those responses that a retry has hidden from the client.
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
}

// unpricedGroups returns the groups that have carried bytes at no cost. The operator does not tell a price of 0 from none.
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
		Since: report.Since, Until: report.Until, By: by, Rows: make([]billRow, len(report.Usage)), Total: billRow{Name: "(total)"}, UnpricedGroups: unpriced,
	}
	for i, u := range report.Usage {
		r := &b.Rows[i]
		*r = billRow{
			Name: u.Key, Requests: u.Connections, Pages: u.Results.OK, Blocked: u.Results.Blocked(), Tries: u.Results.Tries,
			BlockedTries: u.Results.BlockedTries, Failures: u.Failures, Refused: u.Refused, Bytes: u.BytesUp + u.BytesDown, LatencyMillis: u.LatencyMillis,
		}
		if err := cmp.Or(r.TrafficCost.UnmarshalText([]byte(u.TrafficCost)), r.HourlyCost.UnmarshalText([]byte(u.HourlyCost))); err != nil {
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
		return cmp.Or(cmp.Compare(y.Cost, x.Cost), cmp.Compare(y.Bytes, x.Bytes), cmp.Compare(y.Refused, x.Refused), strings.Compare(x.Name, y.Name))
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

// beginsAfter reports whether the operator keeps nothing of a range that ends at until, which is zero for now.
func (b *bill) beginsAfter(until time.Time) bool { return !until.IsZero() && !b.Since.Before(until) }

// noteGaps says what the bill leaves out of the requested range.
func (b *bill) noteGaps(notes io.Writer, since, until time.Time) {
	firstDay := b.Since.UTC().Format(time.DateOnly)
	if b.By == client.UsageByHour && b.Since.After(since) {
		fmt.Fprintln(notes, "Warning: the operator keeps hours for only two days; use --by day for earlier ones.")
	} else if b.beginsAfter(until) {
		fmt.Fprintf(notes, "Warning: nothing of that range is kept, because the operator keeps no usage from before %s.\n", firstDay)
	} else if b.Since.After(since) {
		fmt.Fprintf(notes, "Warning: the range begins on %s, because the operator keeps no earlier usage.\n", firstDay)
	}
	if b.Omitted > 0 {
		fmt.Fprintln(notes, counted(b.Omitted, "more row is", "more rows are"), "listed with --limit 0.")
	}
	if len(b.UnpricedGroups) == 0 {
		return
	}
	named := b.UnpricedGroups[:min(len(b.UnpricedGroups), mostNamed)]
	groups := printable(strings.Join(named, ", "), "")
	if more := len(b.UnpricedGroups) - len(named); more > 0 {
		groups += " and " + counted(more, "more group", "more groups")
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

func (b *bill) writeTable(w, notes io.Writer) {
	const layout = "2006-01-02 15:04"
	fmt.Fprintf(notes, "Usage from %s to %s UTC\n", b.Since.UTC().Format(layout), b.Until.UTC().Format(layout))
	header := strings.ToUpper(string(b.By)) + " REQUESTS PAGES BLOCKED BYTES COST COST/1000"
	row := func(r billRow) []any {
		var pages, blocked, per1000 string
		if r.BlockedShare != nil {
			pages = fmt.Sprint(r.Pages)
			blocked = fmt.Sprintf("%.1f%%", 100**r.BlockedShare)
		}
		if r.CostPer1000 != nil {
			per1000 = roundedCost(*r.CostPer1000)
		}
		cost := roundedCost(r.Cost)
		if r.CostUnknown {
			cost = "unknown"
		}
		return []any{r.Name, r.Requests, pages, blocked, roundedBytes(r.Bytes), cost, per1000}
	}
	rows := append(slices.Clip(b.Rows), b.Total)
	header, row = withColumns(rows, header, row, "REFUSED", func(r billRow) ([]any, bool) { return []any{r.Refused}, r.Refused > 0 })
	header, row = withColumns(rows, header, row, "BLOCKED-TRIES LATENCY", billRow.tryCells)
	header, row = withColumns(rows, header, row, "FAILED", func(r billRow) ([]any, bool) { return []any{r.Failures}, r.Failures > 0 })
	table(w, header, rows, row)
	if slices.ContainsFunc(b.Rows, func(r billRow) bool { return r.BlockedShare == nil && r.Requests > r.Failures }) {
		fmt.Fprintln(notes, "Pages and blocks are known only for inspected requests. A tunnel without inspection counts as one request.")
	}
}

// tryCells returns the share of blocked tries and the mean latency, if the row has inspected requests.
func (r billRow) tryCells() (_ []any, set bool) {
	if r.Tries == 0 {
		return []any{"", ""}, false
	}
	latency := ""
	if completed := r.Pages + r.Blocked; completed > 0 {
		latency = (time.Duration(r.LatencyMillis/completed) * time.Millisecond).String()
	}
	return []any{fmt.Sprintf("%.1f%%", 100*float64(r.BlockedTries)/float64(r.Tries)), latency}, true
}

// roundedCost has four decimals, and never shows a cost as free.
func roundedCost(a money.Amount) string {
	const step = money.Unit / 10_000
	steps := a.Plus(step/2) / step
	if a > 0 && steps == 0 {
		return "<0.0001"
	}
	return fmt.Sprintf("%d.%04d", steps/10_000, steps%10_000)
}

// roundedBytes uses the decimal units by which vendors bill. It has no blank, so that scripts can split rows.
func roundedBytes(n int64) string {
	if n < 1000 {
		return fmt.Sprintf("%dB", n)
	}
	value := float64(n) / 1000
	units := "kMGTPE"
	for ; value >= 999.95; units = units[1:] {
		value /= 1000
	}
	return fmt.Sprintf("%.1f%cB", value, units[0])
}

// writeCSV leaves out the total, so that a spreadsheet can add up the columns.
func (b *bill) writeCSV(w io.Writer) error {
	records := [][]string{{
		string(b.By), "requests", "pages", "blocked", "blockedShare", "tries", "blockedTries", "failures", "bytes", "latencyMillis",
		"trafficCost", "hourlyCost", "cost", "costPer1000Pages", "refused",
	}}
	for _, r := range b.Rows {
		var share, cost, per1000 string
		if !r.CostUnknown {
			cost = r.Cost.String()
		}
		if r.BlockedShare != nil {
			share = fmt.Sprintf("%.4f", *r.BlockedShare)
		}
		if r.CostPer1000 != nil {
			per1000 = r.CostPer1000.String()
		}
		record := []string{csvText(r.Name)}
		for _, value := range []any{
			r.Requests, r.Pages, r.Blocked, share, r.Tries, r.BlockedTries, r.Failures, r.Bytes, r.LatencyMillis, r.TrafficCost, r.HourlyCost, cost, per1000,
			r.Refused,
		} {
			record = append(record, fmt.Sprint(value))
		}
		records = append(records, record)
	}
	return csv.NewWriter(w).WriteAll(records)
}

// csvText keeps a spreadsheet from reading a name as a formula. In some locales a semicolon begins a new cell, so it is replaced.
func csvText(name string) string {
	name = strings.ReplaceAll(printable(name, ""), ";", " ")
	if strings.IndexAny(name, `=+-@ "`) == 0 {
		return "'" + name
	}
	return name
}
