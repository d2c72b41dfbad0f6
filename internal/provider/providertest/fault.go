package providertest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// The requests that a Stateful provider sends to its Backend. The OnCall hook receives them as op.
const (
	OpCreateRead   = "create/read"   // Create checks for an existing instance
	OpCreate       = "create"        // Create sends the create request
	OpGetOperation = "get/operation" // Get reads the create operation (KindGCP only)
	OpGet          = "get"           // Get reads the instance, its last step
	OpDeleteRead   = "delete/read"   // Delete looks up the instance's identity
	OpDelete       = "delete"        // Delete sends the delete request
	OpList         = "list"          // ListByTag lists the instances
	OpUpdateRead   = "updatecredentials/read"
	OpUpdate       = "updatecredentials"
)

// Fault describes a failure to inject into one call to the Backend. The zero value injects nothing.
type Fault struct {
	// Hold, if set, blocks the call before it reaches the backend, until the channel is closed or
	// the call's context ends.
	Hold <-chan struct{}
	// Err is returned to the caller. Its class is the provider error class in its chain, or ErrTransient
	// if there is none. The call has no effect on the backend unless Applied or ArriveAfter is set.
	Err error
	// RetryAfter is the retry delay that is returned with Err.
	RetryAfter time.Duration
	// Applied simulates a lost response: the call takes effect, but the caller gets Err, or a
	// timeout if Err is nil.
	Applied bool
	// ArriveAfter lets the call reach the backend only after that time. The caller gets Err, or a
	// time-out.
	ArriveAfter time.Duration
	// VisibleAfter delays the effect of an accepted call further.
	VisibleAfter time.Duration
	// FailLate makes a creation or deletion fail after it was accepted. A creation reports this
	// error as the cause.
	FailLate error
	// LeaveParts makes a failing creation, or an otherwise successful deletion, leave a disk behind.
	LeaveParts bool
}

// OnCall installs a hook that returns the fault to inject into each call. A nil hook removes it.
// The hook runs without any lock held, so it may call the backend, advance the clock, or panic to
// simulate a crash during that call. ref is empty for a list.
func (b *Backend) OnCall(hook func(op string, ref provider.Ref) Fault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hook = hook
}

// Calls returns how many requests of the kind op the backend has seen, including rejected and lost
// requests.
func (b *Backend) Calls(op string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.calls[op]
}

// InFlight returns how many calls are delayed by Fault.ArriveAfter and have not reached the backend yet.
func (b *Backend) InFlight() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.settle()
	return b.inFlight
}

var (
	errExists      = errors.New("the name is taken")
	errAbsent      = errors.New("there is no such instance")
	errCapacity    = errors.New("the zone is full")
	errUnreachable = errors.New("the zone cannot be reached")
	errTimeout     = errors.New("the call timed out")
)

// asked is an error with the retry delay that the backend requests.
type asked struct {
	error
	delay time.Duration
}

func (a asked) Unwrap() error { return a.error }

// call simulates one request about ref to a zone ("" for all zones), and applies the injected
// fault. If the request reaches the backend, effect runs with b.mu held, and receives the time of
// arrival and the fault.
func (b *Backend) call(
	ctx context.Context, op string, ref provider.Ref, zone string, effect func(now time.Time, f Fault) error,
) error {
	b.mu.Lock()
	b.calls[op]++
	hook := b.hook
	b.mu.Unlock()
	var f Fault
	if hook != nil {
		f = hook(op, ref)
	}

	if f.Hold != nil {
		select {
		case <-f.Hold:
		case <-ctx.Done():
		}
	}

	if err := ctx.Err(); err != nil {
		return err
	}

	b.mu.Lock()
	defer b.mu.Unlock()

	now := b.settle()
	answer := f.Err
	if f.Err != nil && f.RetryAfter > 0 {
		answer = asked{f.Err, f.RetryAfter}
	}
	if answer == nil && (f.Applied || f.ArriveAfter > 0) {
		answer = errTimeout
	}

	switch {
	case f.ArriveAfter > 0:
		b.inFlight++
		b.after(now, f.ArriveAfter, func(at time.Time) {
			b.inFlight--
			if !b.unread[zone] {
				_ = effect(at, f) // The caller has already received its error.
			}
		})
		return answer
	case f.Err != nil && !f.Applied:
		return answer
	case b.unread[zone]:
		return fmt.Errorf("%w: %s", errUnreachable, zone)
	}

	err := effect(now, f)
	if answer != nil {
		return answer
	}
	return err
}
