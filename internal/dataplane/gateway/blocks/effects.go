package blocks

// Effect is one of the types in this file. The caller of Site.Observe must carry out each.
type Effect any

// SendControls asks for the control requests of a new Inquiry. Site.NextStep says when and how each is sent.
type SendControls struct{ Inquiry *Inquiry }

// Ban puts an exit into cooldown for the site, which can make its pool buy another. Exclusion must follow. Trial is as in gatewayapi.Ban.
type Ban struct {
	Exit  Exit
	Trial bool
}

// Lift ends the cooldown of an exit that works again.
type Lift struct{ Exit Exit }

// Drop gives up an ID of a rotating vendor.
type Drop struct{ Exit Exit }

// LearnRate has the site paced.
type LearnRate struct{ Limit Limit }

// Probe asks for a health check of a proxy that cannot reach the site, because the proxy itself may be frozen.
type Probe struct{ Exit Exit }

// Wake says that a Rejection has got its verdict, or that an exit or a login has become usable.
type Wake struct{}
