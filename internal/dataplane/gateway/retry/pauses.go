package retry

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// schedule is a series of pauses between the tries of one request. Each is twice as long as the one before.
type schedule struct{ first, longest time.Duration }

var (
	// forLuck precedes a try that may simply have more luck.
	forLuck = schedule{250 * time.Millisecond, 2 * time.Second}
	// forRecovery gives a site or a limit the time to recover, once another exit alone has not helped.
	forRecovery = schedule{250 * time.Millisecond, 4 * time.Second}
	// forProxies spaces the rounds of tries while all proxies fail. It stays short, because the site does not get those tries.
	forProxies = schedule{250 * time.Millisecond, 2 * time.Second}
	// forLimit spaces the free tries of a request that one exit after the other rejects.
	forLimit = schedule{250 * time.Millisecond, 8 * time.Second}
	// forGuest spaces the tries at a host that has served no page, and waits with a platform.
	forGuest = schedule{time.Second, 4 * time.Second}
	// forFalseEnd is for a site that keeps stating the same near end.
	forFalseEnd = schedule{2 * time.Second, 16 * time.Second}
)

// lastPause precedes the last try of a request that is told to slow down. Otherwise all its tries could fall into one second's quota.
const lastPause = 1250 * time.Millisecond

// after returns the pause that follows so many earlier ones.
func (s schedule) after(earlier int) time.Duration {
	const mostDoublings = 16
	return min(s.first<<min(max(earlier, 0), mostDoublings), s.longest)
}

// resumeAfter returns the end of a pause that begins now, but no later time than the request may wait for.
func (s *State) resumeAfter(pause time.Duration, now time.Time) time.Time {
	return timing.Earliest(now.Add(pause), s.Deadline)
}
