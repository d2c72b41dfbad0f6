package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

// These are the series of pauses between the tries of one request.
var (
	// forLuck has the pauses after a rejection that may have been random, and between rounds of tries
	// that have not reached the site. They stay short.
	forLuck = backoff.Doubling{First: 250 * time.Millisecond, Limit: 2 * time.Second}
	// forRecovery has the pauses that let a site recover or a rate limit expire, once changing the
	// exit alone has not helped.
	forRecovery = backoff.Doubling{First: 250 * time.Millisecond, Limit: 4 * time.Second}
	// forLimit has the pauses for a request that is rejected through one exit after another, in
	// tries that do not count against maxTries.
	forLimit = backoff.Doubling{First: 250 * time.Millisecond, Limit: 8 * time.Second}
	// forGuest has the pauses between tries at a host that has served no page yet, and seems to
	// belong to a hosting platform whose hosts share one rate limit.
	forGuest = backoff.Doubling{First: time.Second, Limit: 4 * time.Second}
	// forFalseEnd has the pauses for a site that keeps claiming that its limit ends shortly, as
	// with the same short Retry-After.
	forFalseEnd = backoff.Doubling{First: 2 * time.Second, Limit: 16 * time.Second}
	// forLateTry has the pauses before the tries of a request that would otherwise be given up.
	forLateTry = backoff.Doubling{First: lastPause, Limit: 10 * time.Second}
)

// lastPause is the pause before the last try of a rate-limited request. Without it, all tries of
// the request could fall into the same second of a quota per second.
const lastPause = 1250 * time.Millisecond

// resumeAfter returns the end of a pause that begins now, or the request's deadline if that is
// earlier.
func (s *State) resumeAfter(pause time.Duration, now time.Time) time.Time {
	return timing.Earliest(now.Add(pause), s.Deadline)
}
