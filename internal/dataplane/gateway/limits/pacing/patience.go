package pacing

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// tolerance is how much the ages of requests may differ when clients with the same timeout are
	// seen to disconnect. The ages differ because the gateway notices a disconnection late.
	tolerance = 2 * timing.Recheck
	// enoughDepartures is how many clients must disconnect at the same request age for that age to
	// count as a client timeout. Fewer disconnections may just be cancelled requests.
	enoughDepartures = 3
	// A client timeout is forgotten if no client has disconnected at that request age for
	// timeoutMemory plus twice the timeout itself.
	timeoutMemory = time.Minute

	maxTimeouts  = 16
	maxPageTimes = 32
	// slowPercentile is the percentile of recent page times that a queued request must have left
	// before its client's timeout, or else other requests are sent before it.
	slowPercentile = 90
	// Where the time of a page cannot be measured, as in a tunnel, a page is assumed to take half
	// of the client's timeout, but at most longestAssumedPage.
	longestAssumedPage = 5 * time.Second
)

// patience is what is known about how long the clients of one principal wait for one site.
//
// If the wait in a queue is longer than the clients' timeout, the client of the oldest request is
// always about to give up, so every turn would be wasted. A request is therefore skipped while it
// is too close to a known timeout for its page to arrive. If the request outlasts that timeout, its
// client has a longer timeout, and the request gets its place back. Always serving the newest
// request would starve such clients, and would keep causing timeouts once the queue is short enough
// again.
type patience struct {
	// timeouts has several entries if different crawlers share the principal. The timeout that was
	// seen last is at the end.
	timeouts []timeout
	// pageTimes are the latest durations from a request's turn to the end of its page. The site's
	// response times in package quality are not used instead, because a client's timeout also
	// covers the delivery of a long body, and requests that are not inspected.
	pageTimes []time.Duration
	// slowPage is the percentile slowPercentile of pageTimes, or 0 if there are no page times.
	slowPage time.Duration
}

// timeout is a client timeout, inferred from the age that requests had when their clients
// disconnected.
type timeout struct {
	// shortest is the lowest request age at which a client with this timeout has disconnected.
	shortest time.Duration
	// longest is the highest request age at which a client with this timeout has disconnected. It
	// exceeds shortest by at most tolerance.
	longest    time.Duration
	departures int
	first      time.Time
	last       time.Time
}

func (t timeout) covers(age time.Duration) bool {
	return max(t.longest, age)-min(t.shortest, age) <= tolerance
}

// addDeparture records that a client has disconnected when its request had the given age.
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

// appendLatest appends value to values. It drops the oldest value if the length would otherwise
// exceed most.
func appendLatest[T any](values []T, value T, most int) []T {
	if len(values) == most {
		values = slices.Delete(values, 0, 1)
	}
	return append(values, value)
}

func (p *patience) expire(now time.Time) {
	p.timeouts = slices.DeleteFunc(p.timeouts, func(t timeout) bool {
		return now.Sub(t.last) > timeoutMemory+2*t.longest
	})
}

// timeForPage returns how long before the client timeout t a queued request must be sent, so that
// its page arrives in time.
func (p *patience) timeForPage(t timeout) time.Duration {
	if len(p.pageTimes) == 0 {
		return min(t.shortest/2, longestAssumedPage)
	}
	return p.slowPage + timing.Recheck
}

// hasTimeLeft reports whether a request of the given age is likely to get its response before its
// client times out, if its turn comes after delay.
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

// usualTimeout returns the timeout at which most clients have disconnected. A timeout does not
// count if all its clients disconnected at the same moment, because stopping a crawler looks the
// same.
func (p *patience) usualTimeout() (usual timeout, found bool) {
	for _, t := range p.timeouts {
		if t.last.Sub(t.first) > tolerance && t.departures > usual.departures {
			usual = t
		}
	}
	return usual, usual.departures >= enoughDepartures
}
