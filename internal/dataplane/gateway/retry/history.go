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
	tiers      tiers
	exclusions exclusions
	doubts     doubts
	session    sessionMove
	renewal    idRenewal
	link       tiedLink
	limit      exits.EarlierLimit
	rejections []*blocks.RejectedTry
	// misrouted is the last try whose address family may have kept it from reaching the site, or
	// nil, as in exits.Need.
	misrouted *exits.Try
}

// with returns list with value appended. It never writes to the backing array of list.
func with[T any](list []T, value T) []T { return append(slices.Clip(list), value) }

// fill adds to need what the request's earlier tries mean for the choice of its next exit.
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

// tryKind says whether the try that an event is about was inspected, belonged to a session, or was
// only a test of whether another exit reaches the site.
type tryKind struct{ inspected, inSession, tunnelTest bool }

// learn records the facts of the event e, before the rules decide what follows e.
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
		if e.OnLogin {
			// The site limits the request's credentials, so a higher tier does not help.
			h.tiers.returnToLowest()
		}
	case HostServes:
		// The host serves another request now, so the exits that this request has tried were not to
		// blame.
		h.exclusions = exclusions{}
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

// addSuspicion updates the history for a try that is about to be judged. That try has reached the
// site, so the earlier failures of the request no longer count.
func (h *history) addSuspicion(e *Event, r *exits.Suspect) {
	if !e.SessionIsNew { // a new session must not return to the exits that it has left
		h.exclusions.readmit()
	}
	h.doubts.forgetSuspects()
	if r.Sign.Outcome == site.Failed {
		h.tiers.afterServerError()
	}

	if r.Sign.Outcome == site.Unreachable {
		// The site may also have caused the earlier failed tries, so they are not held against
		// their proxies.
		h.doubts.Setbacks = nil
	}
}

// addRejection remembers a rejected try that was submitted for a verdict, once that try has ended.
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

	if blame == exits.BlameChance && e.Setback.Try == nil {
		// A failed connection that is repeated counts against its proxy later, once the site is
		// known to work.
		h.doubts.addSetback(exits.Setback{Try: e.Try, Step: quality.Connecting})
	}
	h.doubts.addFailure(e.Try, blame)
	h.exclusions.addFailure(e, blame, was)
}

// addLosses records the parallel tries of the request that have ended without providing its result.
func (h *history) addLosses(losses []tries.Loss) {
	for _, loss := range losses {
		h.doubts.addSetback(loss.Setback)
		if loss.Dead != nil {
			h.exclusions.exclude(loss.Dead, exits.NeverLapses)
		}
	}
}

// continues prepares the history of a request that fetches the rest of the body that the try t has
// begun. tier is the tier of t. If t is still open, the request is a second try in parallel with t,
// and may use no higher tier.
func (h *history) continues(t *exits.Try, tier policy.Tier, isOpen bool) {
	h.doubts.addSetback(exits.Setback{Try: t, Step: quality.Receiving})
	if isOpen {
		h.tiers.stayAtOrBelow(tier)
	}
}

// mayBeMisrouted reports whether the request has not failed through IPv6 yet, so that it is worth
// trying an IPv4 exit once.
func (h *history) mayBeMisrouted() bool { return h.misrouted == nil }

// sessionMove tracks the move of a session to another exit, when its own exit cannot reach the
// site. Its fields become Leaving and Successor in exits.Need.
type sessionMove struct{ leaving, successor *exits.Try }

// idRenewal tracks whether a request asks for a new ID of a rotating proxy, and the last try that
// was rejected on a new ID. Its fields become Escapes and RejectedNew in exits.Need.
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
