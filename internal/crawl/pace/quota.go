package pace

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// quotaShare is the fraction of a site's stated quota that the learned rate uses.
	quotaShare = 0.95
	// shortestQuota is the shortest period that is treated as a quota, because sites round their
	// stated reset times to seconds.
	shortestQuota = 5 * time.Second
	// smallestQuota is the fewest pages that each exit must have fetched before a site's rate limit
	// is treated as a quota. A sliding window or a token bucket of any size can be used up again
	// after fewer pages.
	smallestQuota = 3
	// briefClosure is a fraction of the time between two hits of a site's rate limit. If the site
	// rejects requests for less than this fraction of that time, the learned rate was only a little
	// too high, or had been right for a long time.
	briefClosure = 0.1
	// quotaTolerance is the largest factor by which two measurements of a quota may differ and
	// still agree.
	quotaTolerance = 1.25
)

// rateForQuota returns the phase and the base rate with which the estimate continues after a site's
// quota was used up again.
func (e *estimate) rateForQuota(l gatewayapi.Limit) (phase, float64) {
	base := quotaShare * e.quota.latest
	isBrief := l.Pause.Duration().Seconds() < briefClosure*l.Cycle.Duration().Seconds()
	switch {
	// A learned rate rises only slowly during a hold, so it was close to the quota when the site
	// began to reject requests.
	case e.hold.applies() && isBrief:
		return steady, max(base, e.ceiling)
	case e.quota.isInDoubt() && e.ceiling > base:
		return searching, base
	}
	return steady, base
}

// quotaRates holds the last two measurements of the request rate that a site's stated quota allows.
// Each covers the time from one reset of the quota to the next.
type quotaRates struct {
	// latest is the most recently measured rate, which was reported at reportedAt.
	latest     float64
	reportedAt time.Time
	// earlier is the rate that was measured when the quota was used up the time before last, or 0.
	earlier float64
}

func (q *quotaRates) add(l gatewayapi.Limit, m measurement, now time.Time) {
	if firstRejection(l, now).After(q.reportedAt) {
		q.earlier = q.latest
	}
	q.latest = m.accepted / max(l.Cycle, l.Span+l.Pause).Duration().Seconds()
	q.reportedAt = now
}

// isInDoubt reports whether the last two measured rates of the quota disagree. A measurement is too
// low if it covers several quota periods during which the first estimate was rising, or only a part
// of a sliding window.
func (q *quotaRates) isInDoubt() bool {
	return q.earlier > 0 && max(q.latest/q.earlier, q.earlier/q.latest) > quotaTolerance
}
