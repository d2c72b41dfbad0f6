package instrument

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

// shut is the state of a circuit breaker: whether it has tripped, and why.
type shut int

const (
	shutNot shut = iota
	// shutSilent means that the circuit breaker has tripped because the backend does not respond.
	shutSilent
	// shutDenied means that the circuit breaker has tripped because the backend denies the operator
	// access.
	shutDenied
)

// After a failure, no call is sent to the backend for the first duration. The wait doubles with
// each further failure, up to the limit.
const (
	silenceFirst, silenceLimit = 10 * time.Second, 5 * time.Minute
	deniedFirst, deniedLimit   = time.Minute, 15 * time.Minute
	// besideCanary is the longest retry delay for calls that are rejected while a trial call is in
	// flight. If the trial call gets a response, the OnOpen callback wakes these callers sooner.
	besideCanary = time.Minute
)

// waitAfter returns the backoff after the n-th consecutive failure, counted from 0.
func (s shut) waitAfter(n int) time.Duration {
	if s == shutDenied {
		return backoff.Doubling{First: deniedFirst, Limit: deniedLimit}.After(n)
	}
	return backoff.Doubling{First: silenceFirst, Limit: silenceLimit}.After(n)
}

// gate is a circuit breaker that stops calls to a failing backend. After each backoff period, it lets
// one trial call through. A response resets the breaker, and another failure starts a longer backoff.
type gate struct {
	shut shut
	// cause is the backend's error text from when the breaker tripped. Trial calls do not update
	// it, even if their errors are worded differently, because it appears in the status of every
	// waiting Proxy.
	cause string
	// word is the reason that the last health check reported.
	word string
	// shutAt and openedAt are the sequence numbers of the latest trip and the latest reset of the
	// breaker.
	shutAt, openedAt order
	until            time.Time

	// last, failures and wait describe the latest series of consecutive failures, and opened is
	// when the series ended. If the backend fails again right after a reset, the backoff continues
	// from there, because a backend may accept one kind of call and reject another.
	last     shut
	failures int
	wait     time.Duration
	opened   time.Time
}

// pass reports whether a call may go through the tripped breaker as the trial call. tried means
// that a call is already in flight.
func (g *gate) pass(now time.Time, tried bool) (why refusal, ok bool) {
	why = refusal{shut: g.shut, cause: g.cause}
	if why.wait = g.until.Sub(now); why.wait > 0 {
		return why, false
	}
	if tried {
		why.wait = min(g.wait, besideCanary)
		return why, false
	}
	return refusal{}, true
}

// close trips the circuit breaker, or extends the backoff if the breaker has already tripped.
func (g *gate) close(now order, at time.Time, how shut, cause string) {
	row := g.last == how && (g.shut == how || g.shut == shutNot && !g.opened.IsZero() && at.Sub(g.opened) < g.wait)
	if !row {
		g.failures = 0
	}
	if g.shut != how {
		g.cause, g.word = cause, ""
	}

	g.wait = how.waitAfter(g.failures)
	g.failures++
	g.shut, g.last, g.shutAt, g.until = how, how, now, at.Add(g.wait)
}

// open resets the circuit breaker, so that calls go through again. It reports whether the breaker
// had tripped.
func (g *gate) open(now order, at time.Time) bool {
	if g.shut == shutNot {
		return false
	}
	g.shut, g.cause, g.word, g.openedAt, g.opened = shutNot, "", "", now, at
	return true
}
