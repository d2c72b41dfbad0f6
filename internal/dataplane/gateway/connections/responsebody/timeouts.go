package responsebody

import (
	"slices"
	"sync"
	"time"

	"k8s.io/utils/clock"
)

const (
	// ShortestTimeout is the shortest time for which clients commonly wait for a byte.
	ShortestTimeout = 10 * time.Second
	// LongestHold is the longest time for which a body is held back from its client, counted from
	// the beginning of the try.
	LongestHold = ShortestTimeout - 2*time.Second
	// timeoutMargin is how long before a client's likely timeout a held body is released, for the
	// usual timeouts above ShortestTimeout.
	timeoutMargin = 1500 * time.Millisecond
	// timeoutMemory is how long the bodies of a principal are held for a shorter time after one of
	// its clients has given up waiting.
	timeoutMemory = 10 * time.Minute
)

// usualTimeouts are how long clients commonly wait for a byte.
var usualTimeouts = []time.Duration{ShortestTimeout, 15 * time.Second, 20 * time.Second, 30 * time.Second, time.Minute}

// Timeouts says how long a client waits for the first byte of a response, which bounds how long its
// body may be held. It is safe for concurrent use.
//
// Package pacing learns a different time: how long a client waits for a whole page, including the
// time in the queue. That package needs to see several clients give up, because a mistake reorders
// the queue. Here, one client that gives up is enough, because a shorter hold costs little.
type Timeouts struct {
	clock clock.PassiveClock

	mu        sync.Mutex
	shortened map[string]shortHold
}

type shortHold struct {
	hold  time.Duration
	until time.Time
}

// HoldTime returns how long a body for principal may be held, counted from the beginning of its
// try. After that time, the body is passed on although it is still arriving.
func (t *Timeouts) HoldTime(principal string) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if short := t.shortened[principal]; short.until.After(t.clock.Now()) {
		return short.hold
	}
	delete(t.shortened, principal)
	return LongestHold
}

// ClientLeft notes that a client of principal has given up after the time waited, while the body of
// its response was being held.
func (t *Timeouts) ClientLeft(principal string, waited time.Duration) {
	hold := waited * 3 / 5
	if hold >= t.HoldTime(principal) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.shortened[principal] = shortHold{hold: hold, until: t.clock.Now().Add(timeoutMemory)}
}

// HoldLeft returns how much longer a body may be held whose head has just arrived. waited is how
// long its client has waited so far. The hold ends before the next of the timeouts that clients
// commonly have. The result can be negative.
func (t *Timeouts) HoldLeft(principal string, waited time.Duration) time.Duration {
	holdTime := t.HoldTime(principal)
	switch next, _ := slices.BinarySearch(usualTimeouts, waited); next {
	case 0:
		return holdTime - waited
	case len(usualTimeouts):
		return holdTime
	default:
		return min(holdTime, usualTimeouts[next]-timeoutMargin-waited)
	}
}

// IsBetweenTimeouts reports whether a client that has waited for the given time has already passed
// one of the usual timeouts, and is not about to reach the next.
func IsBetweenTimeouts(waited time.Duration) bool {
	next, _ := slices.BinarySearch(usualTimeouts, waited)
	return next > 0 && next < len(usualTimeouts) && usualTimeouts[next]-waited > timeoutMargin
}
