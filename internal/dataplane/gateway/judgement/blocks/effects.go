package blocks

import "time"

// Effect is one of the types in this file. The caller of Site.Observe must carry out each effect.
type Effect any

// SendControls asks for the control requests of a new Check, which tests an exit by fetching URLs
// that should work. Site.NextStep says when and how each is sent.
type SendControls struct{ Check *Check }

// Ban puts an exit into cooldown for the site, which can make its pool buy another exit. The event
// Exclusion must follow.
type Ban struct {
	Exit Exit
	// Trial says that the ban only tests whether a new address helps, as in gatewayapi.Ban.
	Trial bool
	// TrialAfter is passed on to the operator as gatewayapi.Ban.TrialAfter.
	TrialAfter time.Duration
}

// Lift ends the cooldown of an exit that works again.
type Lift struct{ Exit Exit }

// Drop gives up an ID of a rotating vendor.
type Drop struct{ Exit Exit }

// LearnRate passes a limit on to package pace.
type LearnRate struct {
	Limit Limit
	// Login is the key of the login that has the limit. It is zero for a limit of the site.
	Login Key
}

// Probe asks for a health check of a proxy that cannot reach the site, because the proxy itself may
// be frozen.
type Probe struct{ Exit Exit }

// Wake says that a Rejection has got its verdict, or that an exit or a login has become usable.
type Wake struct{}

// TellPeers asks for a report at once, because another gateway needs it.
type TellPeers struct{}
