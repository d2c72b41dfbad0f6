package blocks

import (
	"hash/maphash"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/ownership"
)

// Event is one of the types from here to Disposal. Served has Site.ObserveServed, and Rejection has Site.Judge.
type Event any

// Sending says that a request or a control is about to go through an exit whose Availability has Test or Trial.
type Sending struct {
	Exit Exit
	// MayBuy says that a ban could bring a new address, and that the request has no other group left. It matters only for a trial.
	MayBuy bool
}

// TrialOver follows each try whose Availability had Trial.
type TrialOver struct{ Exit Exit }

// Request describes a client's try.
type Request struct {
	Exit   Exit
	Origin Origin
	Sent   time.Time
	Path   string
	// Use says whether the page may become a control. With OwnExit, it may be one only for the exit that has fetched it.
	Use     ownership.Refetch
	OwnExit bool
	// ID is 0 if the URL tells the request from others. Otherwise it differs between the tries that count as different requests.
	ID uint64
	// Login is as in ownership.Traits.
	Login uint64
	// BestEffort says that the request must cause neither a control request nor a ban. KeepsExit says that it has a session or follows another.
	BestEffort, KeepsExit bool
	IsHead                bool
	// Earlier has the last rejections of the same request.
	Earlier []*RejectedTry
	Rates   LearnedRates
}

// LearnedRates are those at which a try was sent, for its site or scope and for its login. Each is 0 if there was none.
type LearnedRates struct{ Site, Login float64 }

var urlSeed = maphash.MakeSeed()

func (r *Request) hash() uint64 { return maphash.String(urlSeed, r.Path) + r.ID }

// LacksControl reports whether requests like r become no ordinary controls, so that a crawl of them must be judged by its own rejections.
func (r *Request) LacksControl() bool { return !r.Use.IsRoutine() }

// Served is a try with a normal response.
type Served struct {
	Request
	// Slowest is quality.Site.Slowest. The remaining fields are as in site.Summary.
	Slowest       time.Duration
	Grade         site.Grade
	Static, Large bool
	Has           site.TextsID
	// MayBeTied says that the URL may work only through this exit, so that its earlier rejections show no limit.
	MayBeTied bool
}

// Rejection is a try that was limited or refused, has failed or has found the site unreachable.
type Rejection struct {
	Request
	Sign       site.Sign
	RetryAfter time.Duration
	// Guesses is how many of the request's rejections may go without a control request. Last says that the request will not be sent again.
	Guesses int
	Last    bool
	// NeedsProof says that the request will be sent again only if the exit is shown to be the cause.
	NeedsProof bool
	// Corroborated says that other hosts of the platform have rejected the exit too, which shows as much as a control.
	Corroborated bool
	// FromGuest says that the host of such a rejection has served no page. It may reject everybody, so only its later page shows a rate.
	FromGuest bool
	// OldCookies says that the cookies of the request may belong to another address. Unless the exit turns out to be the cause, the
	// verdict is final, and shows nothing about the site.
	OldCookies bool
}

// ServedElsewhere says that the request of an unproven Rejection has succeeded through another exit. That request is the control now,
// unless Control is zero.
type ServedElsewhere struct {
	RejectedTry *RejectedTry
	Control     Control
}

// GaveUp says that the client has got a rejection, after those tries.
type GaveUp struct {
	Rejections []*RejectedTry
	// ClientLeft says that the client has not waited for the end of the tries.
	ClientLeft bool
}

// Silence says that a request has got no response for long. A firewall that drops packets looks like a slow page.
type Silence struct{ Request }

// ControlResult is the result of a control request of a Check. Exit is not that of the Check after Step.Elsewhere.
type ControlResult struct {
	Check *Check
	Exit  Exit
	site.Summary
	// Sent is zero if the request has not got as far as the site, or the proxy has failed.
	Sent time.Time
}

// Normal reports whether the site has accepted the control request.
func (c *ControlResult) Normal() bool {
	return !c.Sent.IsZero() && c.Outcome == site.Normal && c.Grade != site.Erred
}

// TestSkipped says that a test which was due has not been sent. Unless Later is set, the Check ends.
type TestSkipped struct {
	Check *Check
	Later bool
}

// Prohibition says that the vendor of a group does not allow the site.
type Prohibition struct{ Group string }

// Unwelcome says that the site refuses the client itself.
type Unwelcome struct{ Sign site.Sign }

// Exclusion says until when a banned exit stays out of use. The gateway keeps it out until the operator's cooldown has arrived.
type Exclusion struct {
	ID    string
	Until time.Time
}

// SharedPause says until when another gateway has an exit paused, and tests it.
type SharedPause struct {
	ID    string
	Until time.Time
	// The remaining fields are as in gatewayapi.Pause.
	Principal   string
	RejectedFor time.Duration
	Refused     bool
	EndsPassed  int
	Sign        site.Sign
}

// SharedEvent is the gatewayapi.ExitEvent of another gateway.
type SharedEvent struct {
	ID               string
	Kind             gatewayapi.ExitEventKind
	At               time.Time
	Group, Principal string
}

// SharedFacts is the gatewayapi.RejectingSite of another gateway.
type SharedFacts struct {
	Principal string
	Facts     []gatewayapi.SiteFact
}

// Unban clears the exits with those IDs and the groups with those names.
type Unban struct{ Exits, Groups map[string]bool }

// Rotation says that each connection of an exit counts as an exit from now on. Its pages are still counted, in case that proves wrong.
type Rotation struct{ ID string }

// Disposal says that an exit will never be used again.
type Disposal struct{ ID string }

// Effect is one of the following types. The caller of Site.Observe must carry out each.
type Effect any

// SendControls asks for the control requests of a new Check. Site.NextStep says when and how each is sent.
type SendControls struct{ Check *Check }

// Ban puts an exit into cooldown for the site, which can make its pool buy another. Exclusion must follow. Trial and TrialAfter are as in
// gatewayapi.Ban.
type Ban struct {
	Exit       Exit
	Trial      bool
	TrialAfter time.Duration
}

// Lift ends the cooldown of an exit that works again.
type Lift struct{ Exit Exit }

// Drop gives up an ID of a rotating vendor.
type Drop struct{ Exit Exit }

// LearnRate has the site paced, or else the login with the key Login.
type LearnRate struct {
	Limit Limit
	Login Key
}

// Probe asks for a health check of a proxy that cannot reach the site, because the proxy itself may be frozen.
type Probe struct{ Exit Exit }

// Wake says that a Rejection has got its verdict, or that an exit or a login has become usable.
type Wake struct{}

// TellPeers asks for a report at once, because another gateway needs it.
type TellPeers struct{}
