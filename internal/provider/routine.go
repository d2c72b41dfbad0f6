package provider

import "context"

// Routine names work that a timer repeats. A provider with a request budget may postpone it with ReasonBusy.
type Routine string

// The kinds of routine work that call ListByTag.
const (
	RoutineDrift Routine = "drift"
	RoutineSweep Routine = "sweep"
)

type routineKey struct{}

// WithRoutine returns a context for a ListByTag that nobody waits for.
func WithRoutine(ctx context.Context, r Routine) context.Context {
	return context.WithValue(ctx, routineKey{}, r)
}

// RoutineOf returns the kind of routine work that ctx belongs to, or "".
func RoutineOf(ctx context.Context) Routine {
	r, _ := ctx.Value(routineKey{}).(Routine)
	return r
}

// Postponed reports whether a provider has put a call off to save its request budget.
func Postponed(err error) bool { return Reason(err) == ReasonBusy && RetryAfter(err) > 0 }
