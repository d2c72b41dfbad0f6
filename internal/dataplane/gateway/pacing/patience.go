package pacing

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// tolerance is by how much the ages differ at which clients with one timeout are seen to leave, because that is noticed late.
	tolerance = 2 * timing.Recheck
	// enoughDepartures at one age show a timeout. Fewer may be requests that were cancelled.
	enoughDepartures = 3
	// A timeout is forgotten if no client has left at that age for timeoutMemory, plus twice the timeout itself.
	timeoutMemory = time.Minute

	maxTimeouts, maxPageTimes = 16, 32
	// slowPercentile is the percentage of the pages for which a request must have time left.
	slowPercentile = 90
	// Where pages cannot be timed, as in a tunnel, a page is given half of the timeout, up to longestAssumedPage.
	longestAssumedPage = 5 * time.Second
)

// patience is what is known about how long the clients of one principal wait for one site.
//
// If a queue is longer than its clients' timeout, the oldest request is always about to be given up, so every turn would be wasted on it.
// A request is therefore passed over while it is too close to a timeout for its page to arrive. If it outlasts that timeout, its client
// is more patient, and it has its place back. Always serving the newest request would starve such clients, and would keep causing
// timeouts once the queue is short enough again.
type patience struct {
	// timeouts has several entries if different crawlers share the principal. The one that was seen last is at the end.
	timeouts []timeout
	// pageTimes are the latest times from a turn to the end of its page, and slowPage is their slowPercentile, or 0. They are not the site's
	// times in package quality, because a client's timeout also covers the delivery of a long body, and requests that are not inspected.
	pageTimes []time.Duration
	slowPage  time.Duration
}

// timeout is an age of requests at which clients have left.
type timeout struct {
	// shortest and longest differ by at most tolerance.
	shortest, longest time.Duration
	departures        int
	first, last       time.Time
}

func (t timeout) covers(age time.Duration) bool {
	return max(t.longest, age)-min(t.shortest, age) <= tolerance
}

// addDeparture notes that a client has left a request of that age.
func (p *patience) addDeparture(age time.Duration, now time.Time) {
	seen := timeout{shortest: age, first: now}
	if i := slices.IndexFunc(p.timeouts, func(t timeout) bool { return t.covers(age) }); i >= 0 {
		seen = p.timeouts[i]
		p.timeouts = slices.Delete(p.timeouts, i, i+1)
	}
	seen.shortest = min(seen.shortest, age)
	seen.longest = max(seen.longest, age)
	seen.departures++
	seen.last = now
	p.timeouts = appendLatest(p.timeouts, seen, maxTimeouts)
}

func (p *patience) addPageTime(took time.Duration) {
	p.pageTimes = appendLatest(p.pageTimes, took, maxPageTimes)
	sorted := slices.Sorted(slices.Values(p.pageTimes))
	p.slowPage = sorted[len(sorted)*slowPercentile/100]
}

// appendLatest drops the oldest value if there would be more than most.
func appendLatest[T any](values []T, value T, most int) []T {
	if len(values) == most {
		values = slices.Delete(values, 0, 1)
	}
	return append(values, value)
}

func (p *patience) expire(now time.Time) {
	p.timeouts = slices.DeleteFunc(p.timeouts, func(t timeout) bool { return now.Sub(t.last) > timeoutMemory+2*t.longest })
}

// timeForPage returns how long before t a request must have its turn.
func (p *patience) timeForPage(t timeout) time.Duration {
	if len(p.pageTimes) == 0 {
		return min(t.shortest/2, longestAssumedPage)
	}
	return p.slowPage + timing.Recheck
}

// hasTimeLeft reports whether a request of that age is likely to be read if its turn comes after delay.
func (p *patience) hasTimeLeft(age, delay time.Duration) bool {
	for _, t := range p.timeouts {
		isConfirmed := t.departures >= enoughDepartures
		isAhead := age <= t.longest
		if isConfirmed && isAhead && age+delay+p.timeForPage(t) > t.shortest {
			return false
		}
	}
	return true
}

// usualTimeout returns the timeout at which most clients have left. Clients that have all left at one moment do not count, because a
// crawler that is stopped looks the same.
func (p *patience) usualTimeout() (usual timeout, found bool) {
	for _, t := range p.timeouts {
		if t.last.Sub(t.first) > tolerance && t.departures > usual.departures {
			usual = t
		}
	}
	return usual, usual.departures >= enoughDepartures
}
