package pace

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// quotaShare is the part of a stated quota that is used.
	quotaShare = 0.95
	// shortestQuota is the shortest period that shows a quota, because stated ends are rounded to seconds.
	shortestQuota = 5 * time.Second
	// smallestQuota is in pages of each exit. A sliding window or a bucket can be used up again
	// after fewer, whatever its size.
	smallestQuota = 3
	// briefClosure is the part of a cycle below which a closure shows that the rate was only a
	// little too high, or has long been right.
	briefClosure = 0.1
	// Two measurements of a quota agree if neither exceeds the other by more than this factor.
	quotaTolerance = 1.25
)

// rateForQuota returns how the estimate goes on after a quota was used up again.
func (e *estimate) rateForQuota(l gatewayapi.Limit) (phase, float64) {
	base := quotaShare * e.quota.latest
	isBrief := l.Pause.Duration().Seconds() < briefClosure*l.Cycle.Duration().Seconds()
	switch {
	case e.hold.applies() && isBrief: // a held rate rises slowly, so it was near the quota
		return steady, max(base, e.ceiling)
	case e.quota.isInDoubt() && e.ceiling > base:
		return searching, base
	}
	return steady, base
}

// quotaRates has the rates at which a stated quota was used up, from one reset to the next.
type quotaRates struct {
	// latest was reported at reportedAt.
	latest     float64
	reportedAt time.Time
	// earlier is the rate of the incident before that, or 0.
	earlier float64
}

func (q *quotaRates) add(l gatewayapi.Limit, m measurement, now time.Time) {
	if firstRejection(l, now).After(q.reportedAt) {
		q.earlier = q.latest
	}
	q.latest = m.accepted / max(l.Cycle, l.Span+l.Pause).Duration().Seconds()
	q.reportedAt = now
}

// isInDoubt reports whether the last two rates disagree. A rate is too low if it covers several
// periods in which a guess has risen, or only a part of a sliding window.
func (q *quotaRates) isInDoubt() bool {
	return q.earlier > 0 && max(q.latest/q.earlier, q.earlier/q.latest) > quotaTolerance
}
