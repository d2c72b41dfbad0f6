package rules

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// Planned is the input of the table Escalate. It describes a rejection and the action that Plan has
// chosen, after the rejection has counted against its exit.
type Planned struct {
	// Action is the result of Plan.
	Action Action
	Sign   site.Sign

	// WasServed says that the exit has had a normal response since its last ban.
	WasServed bool
	// IsBeingChecked says that a control request through the exit is under way.
	IsBeingChecked bool
	// IsOnTrial says that the try tests whether the site still refuses a blocked group.
	IsOnTrial bool
	// GroupIsBlocked says that the site refuses the exit's whole group.
	GroupIsBlocked bool

	// WasTest says that the try has tested whether the exit works again after a pause.
	WasTest bool
	// IsLasting says that the exit's rejections have outlasted a pause and the
	// model.Traits.LastingAfter of their kind.
	IsLasting bool
	// StatesEnd says that the site has stated an end that is still believed.
	StatesEnd bool
	// StatesTrueEnds says that an exit has worked again after it was told an end.
	StatesTrueEnds bool
}

// Escalate picks the rejections whose exit needs a stronger action than the request calls for. If no
// rule matches, the action of Plan is carried out.
var Escalate = newTable("Escalate", []Rule[Planned, Action]{
	{
		// The try was under way when its group was blocked. The other members have shown as well as
		// a control request would that the site refuses the exit.
		Name: "refused-like-blocked-group",
		When: func(v Planned) bool {
			isUnjudged := !v.WasServed && !v.IsBeingChecked && !v.IsOnTrial
			return v.GroupIsBlocked && isUnjudged && v.Sign.Outcome == site.Refused
		},
		Then: BlameExit,
	},
	{
		// The pause may end in a ban now, which needs a control request. No ban follows where the site
		// states true ends, and control requests would only take the few pages that such a limit allows.
		Name: "pause-may-become-ban",
		When: func(v Planned) bool {
			mayBeBan := v.WasTest && v.IsLasting && !v.StatesEnd && !v.StatesTrueEnds
			return mayBeBan && (v.Action == Pause || v.Action == KeepInUse || v.Action == TryOtherExit)
		},
		Then: SendControl,
	},
})

// Retried is the input of the table Recheck. It describes an exit that has rejected a request which
// then succeeded through another exit.
type Retried struct {
	// Exit has rejected the request, and has had no normal response since.
	Exit Exit
	// Rejections counts the exit's rejected client requests and control requests since its last page.
	Rejections int
	// URLMayBeControl says that the gateway may fetch the request's URL again, to test the exit.
	URLMayBeControl bool
}

// Recheck is asked when a request has succeeded through another exit after a verdict with
// ExitNotCleared. If no rule matches, the exit that has rejected the request stays in use.
var Recheck = newTable("Recheck", []Rule[Retried, Action]{
	{
		// The URL works through another exit, so this exit's rejections show as well as a control
		// request could that the site rejects the exit.
		Name: "rejections-are-enough",
		When: func(v Retried) bool {
			controlAddsNothing := !v.URLMayBeControl || !v.Exit.HasWorked
			return v.Rejections >= model.RejectionsToBan && controlAddsNothing
		},
		Then: BlameExit,
	},
	{
		// The URL is now known to work, so a control request can fetch it to test the exit.
		Name: "url-can-be-control",
		When: func(v Retried) bool { return v.URLMayBeControl },
		Then: SendControl,
	},
})
