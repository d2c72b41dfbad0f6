// Package stagger keeps calls that fall due together from having their answers in memory together, without letting one that
// hangs hold up the rest.
package stagger

import (
	"context"
	"sync"
	"time"
)

// Lead is how long a call has to itself: about what it takes to read and decode a list of some hundred instances on a busy
// core. It passes in real time, as that work does.
const Lead = 200 * time.Millisecond

// rest is how long the line pauses after a call, as a multiple of the call's duration. What is allocated during a garbage collection
// counts as live, so calls without a pause would raise the heap's next goal.
const rest = 3

// Line lets a call begin when the one before has ended and the line has paused, but at the latest one Lead after that one began. It is
// safe for concurrent use.
type Line struct{ turn chan struct{} }

// New returns a line in which nobody waits.
func New() *Line { return &Line{turn: make(chan struct{}, 1)} }

// Wait blocks until it is the caller's turn, at most one Lead for each who came earlier, or until ctx ends. The caller calls
// done when its call has ended.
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
		timer.Reset(min(rest*took, Lead-took))
	}
}
