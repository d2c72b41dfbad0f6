// Package stagger spreads out calls that are due at the same time, so that their responses are not
// all in memory at once. A call that hangs does not block the others.
package stagger

import (
	"context"
	"sync"
	"time"
)

// Lead is the longest time for which a call runs alone before the next call may begin. It is about
// as long as reading and decoding a list of a few hundred instances takes on a busy core. It is
// measured in real time, because that work takes real time.
const Lead = 200 * time.Millisecond

// pauseFactor is how long a Line pauses after a call, as a multiple of the call's duration. Memory
// that is allocated during a garbage collection counts as live, so calls without a pause would
// raise the next heap goal.
const pauseFactor = 3

// Line is a queue that spreads out calls. A call begins when the previous call has ended and a
// pause has passed. It waits at most the duration Lead from when the previous call began. A Line is
// safe for concurrent use.
type Line struct{ turn chan struct{} }

// New returns an empty Line.
func New() *Line { return &Line{turn: make(chan struct{}, 1)} }

// Wait blocks until the caller may begin its call, or until ctx ends. Each earlier caller delays it
// by at most the duration Lead. The caller calls done when its call has ended.
func (l *Line) Wait(ctx context.Context) (done func()) {
	select {
	case l.turn <- struct{}{}:
	case <-ctx.Done():
		return func() {}
	}

	next := sync.OnceFunc(func() { <-l.turn })
	began, timer := time.Now(), time.AfterFunc(Lead, next)
	return func() {
		took := time.Since(began)
		timer.Reset(min(pauseFactor*took, Lead-took))
	}
}
