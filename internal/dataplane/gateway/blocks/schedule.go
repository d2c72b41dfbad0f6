package blocks

import "time"

// reschedule takes an event that leaves x in its phase, so that nothing follows for its group and site.
func (x *exit) reschedule(e exitEvent) { x.exitState, _ = x.next(e, exitFacts{}) }

// rescheduled is exitState.next for those events.
func (x exitState) rescheduled(e exitEvent) exitState {
	switch {
	case e.kind == controlSent, e.kind == excluded && x.phase == banned:
		x.until = e.until
	case e.kind == trialSent, e.kind == controlRejected && x.phase == confirming:
		x.until = time.Time{}
	case e.kind == testDue:
		x.until = e.now
	case e.kind == outageEnded:
		x.streak.restart(e.now)
	case e.kind == testedElsewhere:
		x.until = e.now
		x.streak.restart(e.sent)
		x.streak.last = e.now
	}
	return x
}

// restart lets the streak count towards a ban only from that time on.
func (k *streak) restart(since time.Time) {
	k.since = since
	k.endsPassed = 0
	k.singledOut = 0
	k.lasting = false
}
