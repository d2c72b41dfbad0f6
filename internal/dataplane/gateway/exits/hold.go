package exits

import "time"

// hold is something that keeps a request from its exits for a time, such as a pause, a block, a
// Budget, or the limit of a vendor or a login.
type hold struct {
	// Refusal is what the request gets if it does not wait, or waits in vain. Its Advice is what the
	// request could do instead of waiting.
	Refusal
	// end is when the hold ends, or zero if it may end at any moment.
	end time.Time
	// deadline is until when the request may wait.
	deadline time.Time
	// neverWaits says that the request neither waits for this hold nor takes advice.
	neverWaits bool
	// waitsOut says that the request has nothing better to do than to wait (candidates.waitsOut).
	waitsOut bool
}

// decide says whether the request waits or is refused. It is pure, and Search.poll acts on its
// result. A request that waits chooses again when changed is closed.
func (h hold) decide(changed <-chan struct{}, now time.Time) choice {
	refusal := h.Refusal
	refusal.Advice = NoAdvice
	waiting := choice{action: wait, refusal: &refusal, changed: changed, until: h.deadline}
	if waits[h.Reason].isImminent {
		waiting.until = h.deadline.Add(callTimeout)
	}

	switch {
	case h.neverWaits:
	case !h.end.After(h.deadline):
		return waiting
	case h.Advice != NoAdvice:
		refusal.Advice = h.Advice
	case h.waitsOut && now.Before(h.deadline):
		return waiting
	}
	return choice{action: reject, refusal: &refusal}
}

// await decides about h. A request that waits chooses again after each change.
func (c *chooser) await(h hold) choice { return h.decide(c.m.waiting.changed, c.now) }

// waitFor makes the request wait until its deadline, and choose again when changed is closed.
func (c *chooser) waitFor(changed <-chan struct{}, r Reason) choice {
	return hold{Reason: r, deadline: c.deadline}.decide(changed, c.now)
}
