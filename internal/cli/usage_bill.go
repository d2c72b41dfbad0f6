package cli

import (
	"cmp"
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/money"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// bill is the output of epx usage.
type bill struct {
	Since time.Time      `json:"since"`
	Until time.Time      `json:"until"`
	By    client.UsageBy `json:"by"`
	Rows  []billRow      `json:"rows"`
	Total billRow        `json:"total"`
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
	Bytes         int64        `json:"bytes"`
	LatencyMillis int64        `json:"latencyMillis"`
	TrafficCost   money.Amount `json:"trafficCost"`
	HourlyCost    money.Amount `json:"hourlyCost"`
	Cost          money.Amount `json:"cost"`
	// BlockedShare is nil without inspected requests, and CostPer1000 without pages.
	BlockedShare *float64      `json:"blockedShare"`
	CostPer1000  *money.Amount `json:"costPer1000Pages"`
}

func billOf(report client.UsageReport, by client.UsageBy) (*bill, error) {
	b := &bill{Since: report.Since, Until: report.Until, By: by, Rows: make([]billRow, len(report.Usage)), Total: billRow{Name: "(total)"}}
	for i, u := range report.Usage {
		r := &b.Rows[i]
		*r = billRow{
			Name: u.Key, Requests: u.Connections, Pages: u.Results.OK, Blocked: u.Results.Blocked(), Tries: u.Results.Tries,
			BlockedTries: u.Results.BlockedTries, Failures: u.Failures, Bytes: u.BytesUp + u.BytesDown, LatencyMillis: u.LatencyMillis,
		}
		if err := cmp.Or(r.TrafficCost.UnmarshalText([]byte(u.TrafficCost)), r.HourlyCost.UnmarshalText([]byte(u.HourlyCost))); err != nil {
			return nil, fmt.Errorf("%w: a cost %w", client.ErrBadAnswer, err)
		}
		r.derive()
		b.Total.add(r)
	}
	b.Total.derive()
	slices.SortFunc(b.Rows, func(x, y billRow) int {
		return cmp.Or(cmp.Compare(y.Cost, x.Cost), cmp.Compare(y.Bytes, x.Bytes), strings.Compare(x.Name, y.Name))
	})
	return b, nil
}

func (r *billRow) add(more *billRow) {
	r.Requests += more.Requests
	r.Pages += more.Pages
	r.Blocked += more.Blocked
	r.Tries += more.Tries
	r.BlockedTries += more.BlockedTries
	r.Failures += more.Failures
	r.Bytes += more.Bytes
	r.LatencyMillis += more.LatencyMillis
	r.TrafficCost = r.TrafficCost.Plus(more.TrafficCost)
	r.HourlyCost = r.HourlyCost.Plus(more.HourlyCost)
}

func (r *billRow) derive() {
	r.Cost = r.TrafficCost.Plus(r.HourlyCost)
	if inspected := r.Pages + r.Blocked; inspected > 0 {
		r.BlockedShare = new(float64(r.Blocked) / float64(inspected))
	}
	if r.Pages > 0 {
		r.CostPer1000 = new(new(money.Till).Share(r.Cost, 1000, r.Pages))
	}
}

func (b *bill) writeTable(w, notes io.Writer) {
	const layout = "2006-01-02 15:04"
	fmt.Fprintf(notes, "Usage from %s to %s UTC\n", b.Since.UTC().Format(layout), b.Until.UTC().Format(layout))
	header := strings.ToUpper(string(b.By)) + " REQUESTS PAGES BLOCKED BYTES COST COST/1000"
	table(w, header, append(slices.Clip(b.Rows), b.Total), func(r billRow) []any {
		var pages, blocked, per1000 string
		if r.BlockedShare != nil {
			pages = fmt.Sprint(r.Pages)
			blocked = fmt.Sprintf("%.1f%%", 100**r.BlockedShare)
		}
		if r.CostPer1000 != nil {
			per1000 = roundedCost(*r.CostPer1000)
		}
		return []any{r.Name, r.Requests, pages, blocked, roundedBytes(r.Bytes), roundedCost(r.Cost), per1000}
	})
	if slices.ContainsFunc(b.Rows, func(r billRow) bool { return r.BlockedShare == nil && r.Requests > r.Failures }) {
		fmt.Fprintln(notes, "Pages and blocks are known only for inspected requests. A tunnel without inspection counts as one request.")
	}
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
		"trafficCost", "hourlyCost", "cost", "costPer1000Pages",
	}}
	for _, r := range b.Rows {
		var share, per1000 string
		if r.BlockedShare != nil {
			share = fmt.Sprintf("%.4f", *r.BlockedShare)
		}
		if r.CostPer1000 != nil {
			per1000 = r.CostPer1000.String()
		}
		record := []string{csvText(r.Name)}
		for _, value := range []any{
			r.Requests, r.Pages, r.Blocked, share, r.Tries, r.BlockedTries, r.Failures, r.Bytes, r.LatencyMillis, r.TrafficCost, r.HourlyCost, r.Cost, per1000,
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
