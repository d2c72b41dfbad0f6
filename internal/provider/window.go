package provider

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"k8s.io/utils/clock"
)

// Window limits how long after Ref.RequestedAt a Create may be sent, and how long the new instance
// may then take to become visible.
type Window struct {
	Clock clock.PassiveClock
	// CallTimeout is the maximum duration of one call to the backend.
	CallTimeout time.Duration
	// Visibility is the longest time for which an instance can stay invisible after the backend has
	// accepted its creation.
	Visibility time.Duration
	// Skew is how far the clocks of two operator processes may be apart.
	Skew time.Duration
}

// CheckSend returns ErrTransient with reason WindowClosed if it is too late to send a Create for
// ref. Call it right before sending: a process that was paused after it wrote ref to the Proxy's
// status must not create the instance when it resumes. A request from the future is rejected too,
// because its age is unknown.
func (w Window) CheckSend(providerName string, ref Ref) error {
	now := w.Clock.Now()
	if ref.RequestedAt.After(now.Add(w.Skew)) {
		return Wrap(ErrTransient, "create", providerName, ref.ID,
			errors.New("the create request was not sent because the clock has been set back since it was recorded")).
			WithReason(ReasonWindowClosed)
	}
	if !now.Before(ref.RequestedAt.Add(w.CallTimeout)) {
		return Wrap(ErrTransient, "create", providerName, ref.ID,
			fmt.Errorf("the create request was not sent because it is %s old; the limit is %s",
				now.Sub(ref.RequestedAt).Round(time.Second), w.CallTimeout)).
			WithReason(ReasonWindowClosed)
	}
	return nil
}

// Deadline returns the time by which a Create for ref must have ended.
func (w Window) Deadline(ref Ref) time.Time { return ref.RequestedAt.Add(w.CallTimeout) }

// Passed reports whether so much time has passed that no Create sent for ref can still make an
// instance appear. Only then is a missing instance confirmed to be absent, unless the backend
// itself reports how the creation ended.
func (w Window) Passed(ref Ref) bool {
	return w.Clock.Now().After(ref.RequestedAt.Add(w.CallTimeout + w.Visibility + w.Skew))
}

func sortedKeys(m map[string]string) []string { return slices.Sorted(maps.Keys(m)) }
