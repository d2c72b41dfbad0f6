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

// history is what the tries of a request mean for the choice of its next exit. Only this package changes it, and package exits reads it as
// an exits.Need. A copy of a history can be changed without changing the original, and no method looks into an exits.Try.
type history struct {
	tiers      tiers
	exclusions exclusions
	doubts     doubts
	session    sessionMove
	renewal    idRenewal
	link       tiedLink
	limit      exits.EarlierLimit
	rejections []*blocks.RejectedTry
	// misrouted is as in exits.Need.
	misrouted *exits.Try
}

// with returns list with value at its end, and leaves the memory of list as it is.
func with[T any](list []T, value T) []T { return append(slices.Clip(list), value) }

// fill adds the history to need.
func (h *history) fill(need *exits.Need) {
	need.Tiers.Floor = h.tiers.floor
	need.Tiers.Dearer = h.tiers.dearer
	need.Exclusions = h.exclusions.Exclusions
	need.Doubts = h.doubts.Doubts
	need.Rejections = h.rejections
	need.Misrouted = h.misrouted
	need.Limit = h.limit
	need.Leaving = h.session.leaving
	need.Successor = h.session.successor
	need.Returns = h.link == linkReturning
	need.Escapes = h.renewal.escapes
	need.RejectedNew = h.renewal.rejectedNew
}

// tryKind describes the try that an event is about.
type tryKind struct{ inspected, inSession, tunnelTest bool }

// learn takes in the facts of e, before the rules decide on it.
func (h *history) learn(e *Event, was tryKind) {
	switch e.Kind {
	case Failed, BrokenOff, Rejected:
		h.doubts.update(&e.Findings)
		h.renewal.update(e)
	case Opened:
		h.doubts.update(&e.Findings)
		if was.tunnelTest {
			h.session.successor = e.Try
		}
	case Judged:
		h.rejections = e.Rejections[:min(len(e.Rejections), maxRejections)]
		h.renewal.update(e)
		h.exclusions.addVerdict(e, was)
		if e.OnLogin { // no other tier helps against a limit on credentials
			h.tiers.returnToLowest()
		}
	case HostServes: // the exits that the request has met are not to blame
		h.exclusions = exclusions{}
	case NoExit, Normal, HostStillFails:
	}
}

// follow takes in what the rules have decided on e.
func (h *history) follow(e *Event, a *Action, was tryKind) {
	switch {
	case a.Suspect != nil:
		h.addSuspicion(e, a.Suspect)
	case e.Kind == Failed, e.Kind == BrokenOff:
		h.addFailure(e, a.Blame, was)
	case a.PassExit:
		h.exclusions.pass(e, was)
	}
	switch a.next {
	case anyExit:
	case sameExits:
		h.exclusions.readmit()
	case higherTier:
		h.tiers.moveUp(e)
	case lowerTier:
		h.tiers.moveDown()
	case passedExits:
		h.exclusions.Passed = nil
	case allExits:
		h.tiers.returnToLowest()
		h.exclusions = exclusions{exits.Exclusions{Unproven: h.exclusions.Unproven}}
		h.doubts.forgetSuspects()
	}
}

// addSuspicion follows a try that is about to be judged. The site has got that try, so the earlier failures of the request count no more.
func (h *history) addSuspicion(e *Event, r *exits.Suspect) {
	if !e.SessionIsNew { // a new session must not return to the exits that it has left
		h.exclusions.readmit()
	}
	h.doubts.forgetSuspects()
	if r.Sign.Outcome == site.Failed {
		h.tiers.afterServerError()
	}
	if r.Sign.Outcome == site.Unreachable { // the site may have caused the setbacks too
		h.doubts.Setbacks = nil
	}
}

// addRejection follows the end of a suspected try.
func (h *history) addRejection(r *blocks.RejectedTry) {
	if len(h.rejections) < maxRejections {
		h.rejections = with(h.rejections, r)
	}
}

func (h *history) addFailure(e *Event, blame exits.Blame, was tryKind) {
	if was.inSession {
		h.session.leaving = e.Try
	}
	if blame == exits.BlameRoute || blame == exits.BlameUnclear && e.IPv6 { // many sites have no IPv6 address
		h.misrouted = e.Try
	}
	if blame == exits.BlameChance && e.Setback.Try == nil { // a repeated connection counts against its proxy once the site is known to work
		h.doubts.addSetback(exits.Setback{Try: e.Try, Step: quality.Connecting})
	}
	h.doubts.addFailure(e.Try, blame)
	h.exclusions.addFailure(e, blame, was)
}

// addLosses takes in the tries of a race that have ended without being its result.
func (h *history) addLosses(losses []tries.Loss) {
	for _, loss := range losses {
		h.doubts.addSetback(loss.Setback)
		if loss.Dead != nil {
			h.exclusions.exclude(loss.Dead, exits.NeverLapses)
		}
	}
}

// continues prepares the first try of a request that asks for the rest of the body of t, which is in that tier. If t is still open, the
// request is a second try.
func (h *history) continues(t *exits.Try, tier policy.Tier, isOpen bool) {
	h.doubts.addSetback(exits.Setback{Try: t, Step: quality.Receiving})
	if isOpen {
		h.tiers.stayAtOrBelow(tier)
	}
}

// mayBeMisrouted reports whether the request has not failed through IPv6 yet, so that one try through IPv4 is worth it.
func (h *history) mayBeMisrouted() bool { return h.misrouted == nil }

// sessionMove is about a session whose exit cannot reach the site. The fields are as in exits.Need.
type sessionMove struct{ leaving, successor *exits.Try }

// idRenewal is about the IDs of a rotating proxy. The fields are as in exits.Need.
type idRenewal struct {
	escapes     bool
	rejectedNew *exits.Try
}

func (r *idRenewal) update(e *Event) {
	r.escapes = e.Renewal.Escapes
	if e.Renewal.RejectedNew {
		r.rejectedNew = e.Try
	}
}
