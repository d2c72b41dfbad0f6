package provider

import "context"

// Routine names a kind of periodic background work. A rate-limited provider may postpone such work
// with ReasonBusy.
type Routine string

// The kinds of routine work that call ListByTag.
const (
	RoutineDrift Routine = "drift"
	RoutineSweep Routine = "sweep"
)

type routineKey struct{}

// WithRoutine returns a context that marks a ListByTag call as periodic background work, which may
// be postponed.
func WithRoutine(ctx context.Context, r Routine) context.Context {
	return context.WithValue(ctx, routineKey{}, r)
}

// RoutineOf returns the kind of routine work that ctx belongs to, or "".
func RoutineOf(ctx context.Context) Routine {
	r, _ := ctx.Value(routineKey{}).(Routine)
	return r
}

// Postponed reports whether err means that the provider has postponed the call to stay within its
// rate limit.
func Postponed(err error) bool { return Reason(err) == ReasonBusy && RetryAfter(err) > 0 }
