package policy

import "time"

// Cooldown is one cooldown, or the combination of all cooldowns that apply to a request. The zero
// value stands for no cooldown.
type Cooldown struct {
	Until time.Time
	// Banned is false if the site has only limited the rate.
	Banned bool
}

// Add combines c and other: the result has the later end, and is a ban if either is. It ignores
// other if other has ended by now.
func (c Cooldown) Add(other Cooldown, now time.Time) Cooldown {
	if !other.Until.After(now) {
		return c
	}
	return Cooldown{Until: Later(c.Until, other.Until), Banned: c.Banned || other.Banned}
}

// Active reports whether c stands for any cooldown. It does not read the clock, so c must be a
// result of Add, which leaves out the cooldowns that have ended.
func (c Cooldown) Active() bool { return !c.Until.IsZero() }

// Hindrance is the reason why a proxy cannot take a new session or connection now.
type Hindrance uint8

const (
	// Free means that the proxy can take a new session or connection.
	Free Hindrance = iota
	// Unavailable means that the proxy is out of service, for example because it is unhealthy or
	// draining.
	Unavailable
	// Full means that the proxy has reached its limit on concurrent use.
	Full
	// Cooling means that the proxy is in cooldown, whether or not it has also reached its limit on
	// concurrent use.
	Cooling
	// Hindrances is the number of Hindrance values.
	Hindrances = iota
)

// Status says whether a proxy can take a new session or connection.
type Status struct {
	Hindrance Hindrance
	// FreeAt is when the proxy is expected to take new sessions and connections again, or zero if
	// that is unknown.
	FreeAt time.Time
}

// Exit is the state of one proxy, as it matters to one request.
type Exit struct {
	// Available says that the proxy may be given to new sessions and connections.
	Available bool
	// Serving says that the sessions and connections that already use the proxy may stay on it. A
	// cordoned proxy is serving but not available.
	Serving bool
	// Full says that the proxy has reached its limit on concurrent use.
	Full bool
	// FreeAt is when the proxy is expected to be available and not full, or zero if that is unknown.
	FreeAt time.Time
	// Cooldown is the combination of the cooldowns that apply to the request's target.
	Cooldown Cooldown
	// Failed says that the proxy has already failed this request.
	Failed bool
}

// Status says whether the proxy can take a new session or connection for the request's target.
func (e Exit) Status() Status {
	switch {
	case !e.Available:
		return Status{Hindrance: Unavailable, FreeAt: e.FreeAt}
	case e.Cooldown.Active():
		return Status{Hindrance: Cooling, FreeAt: Later(e.FreeAt, e.Cooldown.Until)}
	case e.Full:
		return Status{Hindrance: Full, FreeAt: e.FreeAt}
	}
	return Status{Hindrance: Free}
}

// KeepsSession reports whether a session that already has the proxy may use it for the request.
func (e Exit) KeepsSession() bool { return e.Serving && !e.Failed && !e.Cooldown.Active() }

// KeepsConnection reports whether a connection that is already open may continue.
func (e Exit) KeepsConnection() bool { return !e.Cooldown.Banned }

// KeepsIdleConnection reports whether a connection that is between two requests may stay open for
// the next.
func (e Exit) KeepsIdleConnection() bool { return !e.Cooldown.Active() }

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
