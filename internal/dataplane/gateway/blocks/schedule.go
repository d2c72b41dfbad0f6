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
		x.streak.rest = x.streak.rest.next(e.now)
	case e.kind == retriedElsewhere && e.until.After(x.streak.rest.ends):
		x.streak.rest.ends = e.until
	case e.kind == outageEnded:
		x.streak.restart(e.now)
	case e.kind == rejectedElsewhere && x.phase > working && e.now.After(x.streak.last):
		x.streak.last = e.now
	case e.kind == testedElsewhere:
		if x.phase != paused {
			x.phase = paused
			x.streak = streak{sign: e.sign, pauses: pausesWhenShared}
		}
		x.check = nil
		x.until = e.now
		x.streak.elsewhere = true
		x.streak.restart(e.sent)
		x.streak.endsPassed = e.endsPassed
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
