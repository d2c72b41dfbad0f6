package retry

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/tries"
)

// maxRejections bounds the rejections that one request remembers.
const maxRejections = 32

// history records how the earlier tries of a request affect the choice of its next exit. Only this
// package changes a history; package exits reads it as an exits.Need. A copy of a history can be
// changed without changing the original, and no method reads the contents of an exits.Try.
type history struct {
	// Need lacks the fields that follow from the rest of the State.
	exits.Need
	lastMove tierMove
	link     tiedLink
}

// with returns list with value appended. It never writes to the backing array of list.
func with[T any](list []T, value T) []T { return append(slices.Clip(list), value) }

// tryKind says whether the try that an event is about was inspected, belonged to a session, or was
// only a test of whether another exit reaches the site.
type tryKind struct{ inspected, inSession, tunnelTest bool }

// learn records the facts of the event e, before the rules decide what follows e.
func (h *history) learn(e *Event, was tryKind) {
	switch e.Kind {
	case Failed, BrokenOff, Rejected:
		h.updateDoubts(&e.Findings)
		h.noteRenewal(e)
	case Opened:
		h.updateDoubts(&e.Findings)
		if was.tunnelTest {
			h.Successor = e.Try
		}
	case Judged:
		h.Rejections = e.Rejections[:min(len(e.Rejections), maxRejections)]
		h.noteRenewal(e)
		h.addVerdict(e, was)
		if e.OnLogin {
			// The site limits the request's credentials, so a higher tier does not help.
			h.returnToLowest()
		}
	case HostServes:
		// The host serves another request now, so the exits that this request has tried were not to
		// blame.
		h.Exclusions = exits.Exclusions{}
	case NoExit, Normal, HostStillFails:
	}
}

// follow updates the history with the action a, which the rules have chosen after the event e.
func (h *history) follow(e *Event, a *Action, was tryKind) {
	switch {
	case a.Suspect != nil:
		h.addSuspicion(e, a.Suspect)
	case e.Kind == Failed, e.Kind == BrokenOff:
		h.addFailure(e, a.Blame, was)
	case a.Passed:
		h.pass(e, was)
	}

	switch a.next {
	case anyExit:
	case sameExits:
		h.readmit()
	case higherTier:
		h.moveUp(e)
	case lowerTier:
		h.moveDown()
	case passedExits:
		h.Exclusions.Passed = nil
	case allExits:
		h.returnToLowest()
		h.Exclusions = exits.Exclusions{Unproven: h.Exclusions.Unproven}
		h.forgetSuspects()
	}
}

// addSuspicion updates the history for a try that is about to be judged. That try has reached the
// site, so the earlier failures of the request no longer count.
func (h *history) addSuspicion(e *Event, r *blocks.Rejection) {
	if !e.SessionIsNew { // a new session must not return to the exits that it has left
		h.readmit()
	}
	h.forgetSuspects()
	if r.Sign.Outcome == site.Failed {
		h.afterServerError()
	}

	if r.Sign.Outcome == site.Unreachable {
		// The site may also have caused the earlier failed tries, so they are not held against
		// their proxies.
		h.Doubts.Setbacks = nil
	}
}

// addRejection remembers a rejected try that was submitted for a verdict, once that try has ended.
func (h *history) addRejection(r *blocks.RejectedTry) {
	if len(h.Rejections) < maxRejections {
		h.Rejections = with(h.Rejections, r)
	}
}

func (h *history) addFailure(e *Event, blame exits.Blame, was tryKind) {
	if was.inSession {
		h.Leaving = e.Try
	}
	if blame == exits.BlameRoute || blame == exits.BlameUnclear && e.IPv6 { // many sites have no IPv6 address
		h.Misrouted = e.Try
	}

	if blame == exits.BlameChance && e.Setback.Try == nil {
		// A failed connection that is repeated counts against its proxy later, once the site is
		// known to work.
		h.addSetback(exits.Setback{Try: e.Try, Step: quality.Connecting})
	}
	h.addDoubt(e.Try, blame)
	h.excludeFailed(e, blame, was)
}

// addLosses records the parallel tries of the request that have ended without providing its result.
func (h *history) addLosses(losses []tries.Loss) {
	for _, loss := range losses {
		h.addSetback(loss.Setback)
		if loss.Dead != nil {
			h.exclude(loss.Dead, exits.NeverLapses)
		}
	}
}

// continues prepares the history of a request that fetches the rest of the body that the try t has
// begun. tier is the tier of t. If t is still open, the request is a second try in parallel with t,
// and may use no higher tier.
func (h *history) continues(t *exits.Try, tier policy.Tier, isOpen bool) {
	h.addSetback(exits.Setback{Try: t, Step: quality.Receiving})
	if isOpen {
		h.stayAtOrBelow(tier)
	}
}

// noteRenewal records whether the request asks for a new ID of a rotating proxy, and whether a new ID
// was rejected.
func (h *history) noteRenewal(e *Event) {
	h.Escapes = e.Renewal.Escapes
	if e.Renewal.RejectedNew {
		h.RejectedNew = e.Try
	}
}
