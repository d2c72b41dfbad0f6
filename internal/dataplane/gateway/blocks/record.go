package blocks

// apply passes an event to the state machine of x, if nothing follows from it for the group and the site. Any other
// event needs observation.move.
func (x *exit) apply(e exitEvent) { x.exitState, _ = x.next(e, exitFacts{}) }

// forget drops all that is held against x. It keeps what x has been served, and its meter.
func (x *exit) forget() {
	x.apply(exitEvent{kind: forgotten})
	*x = exit{exitState: x.exitState, Exit: x.Exit, seen: x.seen, meter: x.meter}
}

// responseEvent returns the event for a normal response.
func responseEvent(static bool) exitEvent {
	if static {
		return exitEvent{kind: gotStaticFile}
	}
	return exitEvent{kind: gotPage}
}

// recorded is exitState.next for the events that change what an exit has been served, its check or its episode.
func (x exitState) recorded(e exitEvent) exitState {
	switch e.kind {
	case gotPage:
		x.served = true
		x.servedPage = true
	case gotStaticFile:
		x.served = true
	case rejectionCounted:
		if x.episode == nil {
			x.episode = e.episode
		}
	case testLeftToCheck:
		x.check = e.check
	case testLeftToRequest:
		x.check = nil
	case copiedToScope:
		x, _ = x.afterUnexplained(e, exitFacts{}) // no check continues there
		x.episode = e.episode
	case forgotten:
		return x.afresh(untried)
	default:
	}
	return x
}
