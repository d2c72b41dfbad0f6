package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// schedule is a series of pauses between the tries of one request. Each pause is twice as long as
// the previous pause, up to longest.
type schedule struct{ first, longest time.Duration }

var (
	// forLuck has the pauses before retrying a request whose rejection may have been random.
	forLuck = schedule{250 * time.Millisecond, 2 * time.Second}
	// forRecovery has the pauses that let a site recover or a rate limit expire, once changing the
	// exit alone has not helped.
	forRecovery = schedule{250 * time.Millisecond, 4 * time.Second}
	// forProxies has the pauses between rounds of tries while all proxies fail. They stay short,
	// because those tries do not reach the site.
	forProxies = schedule{250 * time.Millisecond, 2 * time.Second}
	// forLimit has the pauses for a request that is rejected through one exit after another, in
	// tries that do not count against maxTries.
	forLimit = schedule{250 * time.Millisecond, 8 * time.Second}
	// forGuest has the pauses between tries at a host that has served no page yet, and seems to
	// belong to a hosting platform whose hosts share one rate limit.
	forGuest = schedule{time.Second, 4 * time.Second}
	// forFalseEnd has the pauses for a site that keeps claiming that its limit ends shortly, as
	// with the same short Retry-After.
	forFalseEnd = schedule{2 * time.Second, 16 * time.Second}
)

// lastPause is the pause before the last try of a rate-limited request. Without it, all tries of
// the request could fall into the same second of a quota per second.
const lastPause = 1250 * time.Millisecond

// after returns the length of the next pause, given the number of earlier pauses.
func (s schedule) after(earlier int) time.Duration {
	const mostDoublings = 16
	return min(s.first<<min(max(earlier, 0), mostDoublings), s.longest)
}

// resumeAfter returns the end of a pause that begins now, or the request's deadline if that is
// earlier.
func (s *State) resumeAfter(pause time.Duration, now time.Time) time.Time {
	return timing.Earliest(now.Add(pause), s.Deadline)
}
