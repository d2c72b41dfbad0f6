package diagnosis

import (
	"cmp"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Alert is the gravest thing that is known about a site.
type Alert struct {
	Gravity Gravity
	// Subject names it in a few words, which stay while its figures change. It is empty for a Note.
	Subject string
}

// alert takes the Site of the row.
func (d describer) alert(s *Site) (gravest Alert) {
	byRow := func(a, b client.SiteFinding) int { return cmp.Compare(rowOf(a), rowOf(b)) }
	for _, f := range slices.SortedFunc(slices.Values(d.row.Findings), byRow) {
		if m := meaningOf(f); m.gravity > gravest.Gravity {
			gravest = Alert{m.gravity, strings.ReplaceAll(m.subject, "{host}", s.Host)}
		}
	}

	if s.Stalled && gravest.Gravity < Critical {
		return Alert{Critical, strings.ReplaceAll(stalledSubject, "{host}", s.Name())}
	}
	return gravest
}

// isHidden reports whether a finding hides one of those statements.
func (d describer) isHidden(s statements) bool {
	return slices.ContainsFunc(d.row.Findings, func(f client.SiteFinding) bool { return meaningOf(f).hides&s != 0 })
}

// shows reports whether a finding has one of those signs.
func (d describer) shows(s signs) bool {
	return slices.ContainsFunc(d.row.Findings, func(f client.SiteFinding) bool { return meaningOf(f).signs&s != 0 })
}

// blockCause is 0 if no finding says what the site's blocks mean.
func (d describer) blockCause() (cause blockCause) {
	for _, f := range d.row.Findings {
		cause = max(cause, meaningOf(f).blocks)
	}
	return cause
}

// HidesBlocks reports whether f says that the blocks of its site are probably none, and has the remedy.
func HidesBlocks(f client.SiteFinding) bool { return meaningOf(f).hides&allBlocks != 0 }

// IsUndecided reports whether f says that a site blocks some exits, which the gateway still tests.
func IsUndecided(f client.SiteFinding) bool { return meaningOf(f).blocks == undecided }

// WaitsForOutage reports whether requests wait for a site that seems to be down.
func WaitsForOutage(row *client.ActivityRow) bool {
	return len(row.Waiting) > 0 && describer{row: row}.shows(outage)
}

// SeemsToBan reports whether requests wait for a site that blocks their exits, and no finding has
// another explanation.
func SeemsToBan(row *client.ActivityRow) bool {
	statesEnd := slices.ContainsFunc(row.Findings, func(f client.SiteFinding) bool { return f.EndsInSeconds > 0 })
	if len(row.Waiting) == 0 || statesEnd || (describer{row: row}).isHidden(guessedBan) {
		return false
	}

	return len(row.BannedGroups) > 0 || slices.ContainsFunc(row.Findings, func(f client.SiteFinding) bool {
		// Some sites ban with the status of a limit.
		return IsUndecided(f) || meaningOf(f).blocks == rateLimit && f.PausedExits > 0 && !f.Login
	})
}
