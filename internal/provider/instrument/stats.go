package instrument

import "github.com/egress-proxies/egress-proxies-operator/internal/provider"

// The reasons for which WithGuard rejects a call, as reported to a RefusalRecorder.
const (
	// RefusedBusy means that the backend's limit of concurrent calls is reached.
	RefusedBusy = "busy"
	// RefusedUnreachable and RefusedDenied mean that the backend's circuit breaker has tripped.
	RefusedUnreachable = "unreachable"
	RefusedDenied      = "denied"
	// RefusedRetired means that the provider is being replaced or removed.
	RefusedRetired = "retired"
)

// RefusalRecorder counts the calls that WithGuard rejects.
type RefusalRecorder interface {
	// CallRefused records one rejected call, with the provider's name and one of the Refused
	// constants. It must not block.
	CallRefused(providerName, why string)
}

// OnRefusal makes the guard report every rejected call to r.
func OnRefusal(r RefusalRecorder) GuardOption {
	return func(g *guarded) { g.refusals = r }
}

// Stats is a snapshot of the concurrency slots and circuit breakers of one provider.
type Stats struct {
	// InFlight is the number of calls in flight to all backends. A series of calls that shares a
	// slot (see WithPass) counts once.
	InFlight int
	// Unreachable and Denied count the backends whose circuit breaker has tripped for that reason.
	// ListByTag counts as one backend.
	Unreachable, Denied int
}

// StatsOf returns the current Stats of p. ok is false if p is not wrapped by WithGuard. It does not
// wait for calls in flight.
func StatsOf(p provider.Provider) (s Stats, ok bool) {
	g := guardOf(p)
	if g == nil {
		return s, false
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	s.InFlight = g.inUse
	for _, t := range g.targets {
		switch t.gate.shut {
		case shutSilent:
			s.Unreachable++
		case shutDenied:
			s.Denied++
		case shutNot:
		}
	}
	return s, true
}

// refused reports a rejected call to the RefusalRecorder, if there is one.
func (g *guarded) refused(why string) {
	if g.refusals != nil {
		g.refusals.CallRefused(g.name, why)
	}
}

// word returns the Refused constant under which the rejection is counted.
func (r refusal) word() string {
	switch r.shut {
	case shutSilent:
		return RefusedUnreachable
	case shutDenied:
		return RefusedDenied
	case shutNot:
	}
	return RefusedBusy
}
