package usage

import (
	"encoding/csv"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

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
	header, row = output.WithColumns(rows, header, row, "REFUSED", func(r billRow) ([]any, bool) {
		return []any{r.Refused}, r.Refused > 0
	})
	header, row = output.WithColumns(rows, header, row, "BLOCKED-TRIES LATENCY", billRow.tryCells)
	header, row = output.WithColumns(rows, header, row, "FAILED", func(r billRow) ([]any, bool) {
		return []any{r.Failures}, r.Failures > 0
	})
	header, row = output.WithColumns(rows, header, row, "CACHE-HITS SAVED-BYTES SAVED-COST", func(r billRow) ([]any, bool) {
		return []any{r.Cache.Hits, roundedBytes(r.Cache.SavedBytes), roundedCost(r.Cache.SavedCost)}, r.Cache.Hits > 0
	})
	output.Table(w, header, rows, row)
	if slices.ContainsFunc(b.Rows, func(r billRow) bool { return r.BlockedShare == nil && r.Requests > r.Failures }) {
		fmt.Fprintln(notes,
			"Pages and blocks are known only for inspected requests. A tunnel without inspection counts as one request.")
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

// roundedBytes uses the decimal units by which vendors bill. It has no blank, so that scripts can
// split rows.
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
		string(b.By), "requests", "pages", "blocked", "blockedShare", "tries",
		"blockedTries", "failures", "bytes", "latencyMillis",
		"trafficCost", "hourlyCost", "cost", "costPer1000Pages", "refused", "cacheHits", "savedBytes", "savedCost",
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
			r.Requests, r.Pages, r.Blocked, share, r.Tries, r.BlockedTries, r.Failures,
			r.Bytes, r.LatencyMillis, r.TrafficCost, r.HourlyCost, cost, per1000,
			r.Refused, r.Cache.Hits, r.Cache.SavedBytes, r.Cache.SavedCost,
		} {
			record = append(record, fmt.Sprint(value))
		}
		records = append(records, record)
	}
	return csv.NewWriter(w).WriteAll(records)
}

// csvText keeps a spreadsheet from reading a name as a formula. In some locales a semicolon begins
// a new cell, so it is replaced.
func csvText(name string) string {
	name = strings.ReplaceAll(output.Printable(name, ""), ";", " ")
	if strings.IndexAny(name, `=+-@ "`) == 0 {
		return "'" + name
	}
	return name
}
