package blocks

import "time"

// This file has the changes to an exitState from which nothing follows for the exit's group or site.
// Any other change is an exitEvent, and goes through observation.move.

// pausesWhenShared is how many pauses an exit has usually had when other gateways first hear of them.
const pausesWhenShared = 2

// noteServed takes a normal response, whether or not that ends a rejection run.
func (x *exitState) noteServed(isStatic bool) {
	x.served = true
	x.servedPage = x.servedPage || !isStatic
}

// awaitControl keeps requests away from an exit in the phase confirming until the control requests
// of the check have ended, with or without an answer. Requests come back earlier if reopens is not
// zero.
func (x *exitState) awaitControl(check *Check, reopens time.Time) {
	x.check = check
	x.until = reopens
}

// awaitNextControl follows a rejected control request. Clients' requests now stay away from the
// exit until all control requests of the check have ended.
func (x *exitState) awaitNextControl() {
	if x.phase == confirming {
		x.until = time.Time{}
	}
}

// leaveTestToCheck has a control request of the check, and not a client's request, test whether a
// held-back exit works again.
func (x *exitState) leaveTestToCheck(check *Check) { x.check = check }

// leaveTestToRequest makes the next client request test whether a held-back exit works again.
func (x *exitState) leaveTestToRequest() { x.check = nil }

// endPauseEarly ends the exit's pause now, so that a client's request or a control request may test
// whether the exit works again.
func (x *exitState) endPauseEarly(now time.Time) { x.until = now }

// admitTrial lets the result of a try through a blocked group count, even if the exit is held back.
func (x *exitState) admitTrial() { x.until = time.Time{} }

// excludeUntil says until when a banned exit stays out of use.
func (x *exitState) excludeUntil(end time.Time) {
	if x.phase == banned {
		x.until = end
	}
}

// noteRejectionElsewhere says that another gateway has had a try through the exit rejected. The exit
// has then had no quiet time, which matters because some limits count rejected requests too.
func (x *exitState) noteRejectionElsewhere(at time.Time) {
	if x.phase > working && at.After(x.rejectionRun.last) {
		x.rejectionRun.last = at
	}
}

// joinSharedPause pauses the exit, and continues the rejection run that another gateway tests.
func (x *exitState) joinSharedPause(shared SharedPause, now time.Time) {
	if x.phase != paused {
		x.phase = paused
		x.rejectionRun = rejectionRun{sign: shared.Sign, pauses: pausesWhenShared}
	}
	x.check = nil
	x.until = now

	run := &x.rejectionRun
	run.restart(now.Add(-shared.RejectedFor))
	run.elsewhere = true
	run.endsPassed = shared.EndsPassed
	run.last = now
}

// copyForScope returns the state of the exit in a scope that has just been separated from its site.
// No control requests go on there, and the copy has no episode.
func (x *exitState) copyForScope(now time.Time) exitState {
	copied := x.next(exitEvent{kind: unexplained, sent: now, now: now}, exitFacts{}).exitState
	copied.episode = nil
	return copied
}
