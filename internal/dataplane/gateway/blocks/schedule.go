package blocks

import "time"

// pausesWhenShared is how many pauses an exit has usually had when other gateways first hear of them.
const pausesWhenShared = 2

// rescheduled is exitState.next for the events that change when an exit is used or tested.
func (x exitState) rescheduled(e exitEvent) exitState {
	switch {
	case e.kind == controlSent:
		x.until = e.until
		x.check = e.check
	case e.kind == excluded && x.phase == banned:
		x.until = e.until
	case e.kind == trialSent, e.kind == controlRejected && x.phase == confirming:
		x.until = time.Time{}
	case e.kind == testDue:
		x.until = e.now
	case e.kind == restDue:
		x.rejectionRun.rest = x.rejectionRun.rest.next(e.now)
	case e.kind == retriedElsewhere && e.until.After(x.rejectionRun.rest.ends):
		x.rejectionRun.rest.ends = e.until
	case e.kind == outageEnded:
		x.rejectionRun.restart(e.now)
	case e.kind == rejectedElsewhere && x.phase > working && e.now.After(x.rejectionRun.last):
		x.rejectionRun.last = e.now
	case e.kind == testedElsewhere:
		if x.phase != paused {
			x.phase = paused
			x.rejectionRun = rejectionRun{sign: e.sign, pauses: pausesWhenShared}
		}
		x.check = nil
		x.until = e.now
		x.rejectionRun.elsewhere = true
		x.rejectionRun.restart(e.sent)
		x.rejectionRun.endsPassed = e.endsPassed
		x.rejectionRun.last = e.now
	}
	return x
}

// restart lets the rejection run count towards a ban only from that time on.
func (k *rejectionRun) restart(since time.Time) {
	k.since = since
	k.endsPassed = 0
	k.singledOut = 0
	k.lasting = false
}
