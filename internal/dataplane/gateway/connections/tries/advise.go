package tries

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// thirdTryFactor is how many times as long a race waits before it starts a third try as before a
	// second. If two tries are silent, the page itself is probably slow.
	thirdTryFactor = 3
	// hopelessAfter is the shortest silence for which a try is given up.
	// It outlasts the 30 seconds after which many servers give up themselves, and leaves most of
	// the default wait for other tries.
	hopelessAfter = 45 * time.Second
	// hopelessPollAfter replaces hopelessAfter for a request that may be a long poll. Long polls
	// last up to a minute.
	hopelessPollAfter = 70 * time.Second
	// longestStall bounds how long a body that has stopped arriving is held back from the client,
	// while another try may still replace it. A longer hold would withhold the part that has
	// arrived from a client that may be reading a slow stream.
	longestStall = 30 * time.Second
)

// progress is how far a running try has got.
type progress struct {
	step quality.Step
	// age is the time since the try began.
	age time.Duration
	// inStep is the time since the try's current step began.
	inStep time.Duration
	// checked says that a control request has been sent through the try's exit, because the try has
	// had no response for too long.
	checked bool
	// held says that the response's body is held back from the client. body is set only in that
	// case.
	held bool
	body quality.Transfer
}

// situation is a snapshot of a race, that is, of the concurrent tries of one request.
type situation struct {
	quality.Expectation
	// running has the tries that have an exit, the oldest first. It is not empty.
	running []progress
	// holdTime is how long after the beginning of its try a body is passed on although it is still
	// arriving.
	holdTime time.Duration
	// waited is how long the client has waited.
	waited time.Duration
	// mayConnect says that another try may be started.
	mayConnect bool
	// mayDuplicate says that a parallel try may send the request although another try has already
	// sent it.
	mayDuplicate bool
	// checkAfter is the shortest time without a response after which a control request checks the
	// try's exit, as in Plan.
	checkAfter time.Duration
	// mayGiveUp allows aborting a try that still has no response, or whose held body has stopped
	// arriving, when no other try of the request is running. See Plan.MayGiveUp.
	mayGiveUp bool
	// overlap says when two tries may be at the site at once, as in Plan.
	overlap ownership.Overlap
}

// advice is the next action for the concurrent tries of one request, as the function advise has
// decided it.
type advice struct {
	action action
	// try is the position in situation.running of the body to release, or of the try whose exit is
	// checked.
	try int
}

type action uint8

const (
	keepWaiting action = iota
	// connect starts another try while the earlier tries are still connecting. Only the first try
	// to connect sends the request.
	connect
	// duplicate starts another try although a running try has already sent the request.
	duplicate
	// release passes a held body on to the client although it is not complete.
	release
	// giveUp aborts the only running try, so that the request is sent again.
	giveUp
	// checkExit sends a control request through the exit of a silent try. Without it, a request
	// that gets no second try would wait until its client leaves whenever a firewall drops the
	// packets of that exit.
	checkExit
)

// advise decides what to do next with the concurrent tries of a request, which s describes. It
// changes nothing.
func advise(s situation) advice {
	if i, due := s.bodyToRelease(); due {
		if s.mayCutBody() && s.isStalled(s.running[0]) {
			// No second try has shown that the site itself pauses in this page.
			return advice{action: giveUp}
		}
		return advice{action: release, try: i}
	}
	if i := slices.IndexFunc(s.running, s.isWorthACheck); i >= 0 {
		return advice{action: checkExit, try: i}
	}

	sent := s.count(func(p progress) bool { return p.step > quality.Connecting })
	newest := s.running[len(s.running)-1]
	switch {
	case s.isHopeless(newest):
		return advice{action: giveUp}
	case !s.mayConnect, s.count(s.isLate) < len(s.running):
	case newest.step == quality.Connecting && newest.age < s.Connect<<(len(s.running)-sent-1):
		// The wait doubles with each connecting try, so a host that never accepts a connection gets new
		// connections ever more rarely.
	case sent == 0:
		return advice{action: connect}
	case sent > 1 && newest.age < thirdTryFactor*s.Silence*time.Duration(sent-1):
	case s.mayDuplicate && !s.isTooEarly():
		return advice{action: duplicate}
	}
	return advice{action: keepWaiting}
}

func (s *situation) isWorthACheck(p progress) bool {
	return s.checkAfter > 0 && !p.checked && p.step == quality.Waiting && p.inStep >= max(s.checkAfter, s.Overdue)
}

// isTooEarly reports whether the request must not be sent again yet, because the site may still be
// working on the oldest try.
func (s *situation) isTooEarly() bool { return !s.overlap.AllowedAfter(s.running[0].age) }

// isHopeless reports whether the try p has been silent for so long that it is given up. That is so
// if p has by far outlasted all later tries of the same request: the site has responded to those
// tries, so the page is hardly just slow. For a request that gets no such parallel try, it reports
// whether the silence is too long all the same.
func (s *situation) isHopeless(p progress) bool {
	isLast := len(s.running) == 1 && !s.mayDuplicate
	if !s.mayGiveUp || !isLast || p.step != quality.Waiting || p.inStep < thirdTryFactor*s.Silence {
		return false
	}
	if s.overlap == ownership.CutIfFlaky {
		return s.Flaky && p.inStep >= hopelessPollAfter
	}
	return p.inStep >= hopelessAfter
}

// mayCutBody reports whether a held body that has stopped arriving is aborted, so that the request
// is sent again, rather than passed on to the client.
func (s *situation) mayCutBody() bool {
	if !s.mayGiveUp || len(s.running) > 1 {
		return false
	}
	if s.overlap.Allowed() {
		return !s.isTooEarly()
	}
	mayBePoll := s.overlap == ownership.CutIfFlaky && !s.Flaky
	return !mayBePoll && !s.clientsLeaveEarly()
}

// stallToCut returns how long a body must have stopped arriving before its try is aborted, if no
// parallel try may replace it. The time is longer for reliable proxies, because the page is then
// more likely to pause by itself.
func (s *situation) stallToCut() time.Duration {
	if s.Flaky {
		return ownership.LatePatience
	}
	return longestStall
}

// clientsLeaveEarly reports whether the principal's clients have been seen to leave while their
// bodies were held.
func (s *situation) clientsLeaveEarly() bool { return s.holdTime < responsebody.LongestHold }

func (s *situation) isLate(p progress) bool {
	switch p.step {
	case quality.Connecting:
		return p.inStep >= s.Connect
	case quality.Waiting:
		return p.inStep >= s.Silence
	default:
		return p.held && (s.IsStalled(p.body) || s.IsSlow(p.body))
	}
}

func (s *situation) isStalled(p progress) bool { return p.held && s.IsStalled(p.body) }

// bodyToRelease returns the body that the client must get now, although it is not complete.
func (s *situation) bodyToRelease() (position int, due bool) {
	for i, p := range s.running {
		switch {
		case !p.held, p.age < s.holdTime, p.inStep < responsebody.BriefHold:
		case p.inStep < s.holdTime && responsebody.IsBetweenTimeouts(s.waited):
		case p.age < s.holdTime+responsebody.BriefHold && s.isWorthALongerHold(p):
		case !s.isStalled(p) && p.body.Quiet > p.body.LongestGap+timing.Recheck:
			// It is not clear yet whether the body is still arriving.
		case !s.isStalled(p):
			return s.furthestBody(i), true
		case s.pausesByItself(p):
			return i, true
		case !s.overlap.Allowed() && s.mayCutBody() && p.body.Quiet < s.stallToCut():
			// It is too early to cut the body.
		case s.count(s.isStalled) == len(s.running) && !s.mayDuplicate, p.body.Quiet >= longestStall:
			// No other try will replace the stalled body.
			return i, true
		case s.isTooEarly() && s.clientsLeaveEarly():
			// The body is released, because the client would time out before a parallel try may begin.
			return i, true
		}
	}
	return 0, false
}

// pausesByItself reports whether two bodies have fallen silent at about the same size as the body
// of p, which shows that the site and not a proxy causes the pause.
func (s *situation) pausesByItself(p progress) bool {
	const tolerance = 1024
	return s.count(func(other progress) bool {
		apart := max(other.body.Size-p.body.Size, p.body.Size-other.body.Size)
		return s.isStalled(other) && apart <= tolerance+p.body.Size/10
	}) > 1
}

// isWorthALongerHold reports whether holding the body of p back a little longer could save the
// client from an incomplete body.
func (s *situation) isWorthALongerHold(p progress) bool {
	hasRival := len(s.running) > 1
	mayHaveStopped := p.body.Quiet > timing.Recheck
	nearlyWhole := p.body.Length > 0 && p.body.Left() < responsebody.BriefHold
	return hasRival || mayHaveStopped || nearlyWhole
}

// furthestBody returns the position of the largest held body that is still arriving. best is the
// position of one such body.
func (s *situation) furthestBody(best int) int {
	for i, p := range s.running {
		if p.held && !s.isStalled(p) && p.body.Size > s.running[best].body.Size {
			best = i
		}
	}
	return best
}

func (s *situation) count(matches func(progress) bool) (n int) {
	for _, p := range s.running {
		if matches(p) {
			n++
		}
	}
	return n
}
