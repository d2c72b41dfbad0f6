package robots

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	// fileLifetime is how long fetched rules are used. It is well within the day that RFC 9309
	// allows.
	fileLifetime = time.Hour
	// refusalLifetime is how long rules are used if the site has refused the file. It is shorter,
	// because the refusal may have been a ban.
	refusalLifetime = 5 * time.Minute
	// firstRetry is the time after which a file that could not be read is first fetched again.
	firstRetry = 2 * time.Second
	// longestRetry bounds the intervals between later fetches of that file, which double each time.
	longestRetry = 30 * time.Second
)

// state says how much is known about a robots.txt. A file that is known stays known.
//
//	unreachable ── response ──> failing <──> refused ── page is served ──> pageServed ── refused again ──> known
//
// From every state, a fetch that gets the file, or learns that there is none, leads to known.
type state uint8

const (
	// known means that the rules of the file are known and apply. A missing file counts as known,
	// with no rules.
	known state = iota
	// unreachable means that the host has never responded to a fetch of its robots.txt. Requests
	// for the host fail at once.
	unreachable
	// failing means that the host has responded to the fetch of its robots.txt, but with an error.
	// Requests wait for further fetches.
	failing
	// refused means that the file is forbidden to everyone or that the exits are banned, and that
	// no control request could tell which. Only a client's request for a page can tell, so clients'
	// requests are sent one at a time as trials.
	refused
	// pageServed means that the site refused robots.txt, but a client's request that was sent as a
	// trial has then got a page. The next request fetches robots.txt through the same exit.
	pageServed
)

// file is what is known about a robots.txt. It does not change.
type file struct {
	rules
	state   state
	expires time.Time
	// retry is the last interval between fetches while the file is unreachable or failing.
	retry time.Duration
	// working names the exit that has served a page. It is nil unless the state is pageServed.
	working *exits.Affinity
}

// after returns the new state of a robots.txt, from its old state and the result fetched of a new
// fetch. old is nil for the first fetch.
func after(old, fetched *file, now time.Time) *file {
	if old == nil {
		old = &file{state: unreachable}
	}
	switch {
	case fetched.state == known:
		return &file{rules: fetched.rules, expires: now.Add(fileLifetime)}
	case fetched.state == refused && (old.state == known || old.state == pageServed):
		return &file{rules: old.rules, expires: now.Add(refusalLifetime)}
	case fetched.state == refused:
		return &file{state: refused, expires: now.Add(longestRetry)}
	case old.state == known:
		return &file{rules: old.rules, expires: now.Add(longestRetry)}
	}

	next := &file{state: failing, retry: backoff.Doubling{First: firstRetry, Limit: longestRetry}.Next(old.retry)}
	next.expires = now.Add(next.retry)
	if old.state == unreachable {
		next.state = fetched.state
	}
	return next
}

// isFresh reports whether f, which can be nil, needs no fetch.
func (f *file) isFresh(now time.Time) bool { return f != nil && f.expires.After(now) }
