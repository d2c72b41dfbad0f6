package console

import (
	"cmp"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
)

// Queued counts the requests that wait for their turn, a pause, an exit or a Budget.
func (s *siteRow) Queued() int64 { return diagnosis.Waiting(s.Now) }

// LatencyMillis is the mean response time in the last seconds, or 0 without an inspected request.
func (s *siteRow) LatencyMillis() int64 {
	if s.Now.Inspected == nil {
		return 0
	}
	return s.Now.Inspected.LatencyMillis
}

// notable returns the first n of rows, but with the slowest site in the last place if it is not among them.
func notable(rows []*siteRow, n int) []*siteRow {
	if len(rows) <= n {
		return rows
	}
	slowest := slices.MaxFunc(rows, func(a, b *siteRow) int { return cmp.Compare(a.LatencyMillis(), b.LatencyMillis()) })
	if slices.Contains(rows[:n], slowest) {
		return rows[:n]
	}
	return append(rows[:n-1:n-1], slowest)
}

// Severity is the tone of the whole crawl of a site, whereas Tone is about its exits.
func (s *siteRow) Severity() string {
	found := s.findings()
	if s.Trouble != nil {
		found = append(found, finding{Tone: s.Trouble.Tone()})
	}

	switch {
	case slices.ContainsFunc(found, func(f finding) bool { return f.Tone == "bad" }):
		return "bad"
	case len(found) > 0, s.Queued() > 0:
		return "warn"
	}
	return "ok"
}

// Finding says what slows the crawl down, in the words of epx top. If the last 30 seconds show
// nothing, it is the first finding about the whole period, or empty.
func (s *siteRow) Finding() string {
	if now := diagnosis.Describe(s.Now, withoutNamespace).Summary(); now != "" {
		return now
	}
	if found := s.findings(); len(found) > 0 {
		return found[0].What
	}
	return ""
}

// worstFirst orders rows by their severity, and otherwise keeps their order.
func worstFirst(rows []*siteRow) []*siteRow {
	bySeverity := map[string][]*siteRow{}
	for _, row := range rows {
		severity := row.Severity()
		bySeverity[severity] = append(bySeverity[severity], row)
	}
	return slices.Concat(bySeverity["bad"], bySeverity["warn"], bySeverity["ok"])
}
