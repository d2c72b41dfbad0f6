package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/urls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

// Event is what Site.Observe takes: one of the types in this file, except for Request and its parts.
// Served has Site.ObserveServed instead, and Rejection has Site.Judge.
type Event any

// Sending says that a client's request or a control request is about to test whether the site
// accepts an exit or its group again. It is needed if the exit's Availability has Test or Trial:
// for a paused exit, for a vendor's new ID while the group's circuit breaker is open, for a member
// of a blocked group, and for any exit in a long outage.
type Sending struct {
	Exit Exit
	// MayBuy says that a ban could bring a new address, and that the request has no other group
	// left. It matters only for a trial request through a blocked group.
	MayBuy bool
}

// TrialOver must be sent after each try that has tested whether the site still refuses a blocked
// group (Availability.Trial).
type TrialOver struct{ Exit Exit }

// Request describes a client's try.
type Request struct {
	Exit   Exit
	Origin Origin
	Sent   time.Time
	Path   string
	// Use says whether the page may be fetched again as a control request, to test an exit.
	Use ownership.Refetch
	// OwnExit says that the page may be fetched again as a control request only through the exit
	// that has fetched it.
	OwnExit bool
	// Link says whether the URL has credentials of its own, which may have lapsed.
	Link ownership.Link
	// ID is 0 if the URL alone identifies the request. Otherwise, as for POSTs, it differs between
	// the tries that count as different requests.
	ID uint64
	// Login identifies the request's cookies and credentials, as in ownership.Traits.
	Login uint64
	// BestEffort says that the request must cause neither a control request nor a ban.
	BestEffort bool
	// KeepsExit says that the request should stay on one exit, because it has a session or is tied
	// to the exit of an earlier request, as after a login or a redirect.
	KeepsExit bool
	IsHead    bool
	// Earlier has the last rejections of the same request.
	Earlier []*RejectedTry
	Rates   LearnedRates
}

// LearnedRates has the learned rates at which a try was sent. Each is 0 if there was none.
type LearnedRates struct {
	// Site is the rate of the try's site or scope.
	Site float64
	// Login is the rate of the try's login.
	Login float64
}

// LacksControl reports whether requests like r cannot routinely be repeated as control requests to
// test an exit, so that a crawl of them must be judged by its own rejections.
func (r *Request) LacksControl() bool { return !r.Use.IsRoutine() }

// url returns r as package urls knows it.
func (r *Request) url() urls.Request {
	return urls.Request{
		Principal: r.Origin.Principal, Host: r.Origin.Host, Path: r.Path,
		ID: r.ID, Login: r.Login, IsHead: r.IsHead, HasExpired: r.Link == ownership.Expired,
	}
}

// Served is a try with a normal response.
type Served struct {
	Request
	// Slowest is how long the site's slow responses take (quality.Site.Slowest).
	Slowest time.Duration
	// MayBeTied says that the URL may work only through this exit, so that its earlier rejections
	// show no limit.
	MayBeTied bool

	// The remaining fields are as in site.Summary.

	Grade  site.Grade
	Static bool
	Large  bool
	Has    site.TextsID
}

// Rejection is a try that was limited or refused, has failed or has found the site unreachable.
type Rejection struct {
	Request
	Sign site.Sign
	// RetryAfter is the wait that the site has stated, or 0.
	RetryAfter time.Duration
	// Guesses is how many of the request's rejections may be judged without a control request.
	Guesses int
	// Last says that the request will not be sent again.
	Last bool
	// NeedsProof says that the request will be sent again only if the exit is shown to be the cause
	// of the rejection.
	NeedsProof bool
	// Corroborated says that other hosts of the same hosting platform, which share one limit, have
	// rejected the exit too. That shows as well as a control request would that the exit has caused
	// the rejection.
	Corroborated bool
	// FromGuest says that the host of a Corroborated rejection has served no page. That host may
	// reject everybody, so the rejection shows a rate limit only if the host serves a page later.
	FromGuest bool
	// OldCookies says that the request's cookies may belong to another address. Unless the exit turns
	// out to have caused the rejection, the verdict is final, and shows nothing about the site.
	OldCookies bool
}

// ServedElsewhere says that a request whose verdict had ExitNotCleared has succeeded through another
// exit.
type ServedElsewhere struct {
	RejectedTry *RejectedTry
	// Control is the request's own URL, which a control request can now fetch to test the exit that
	// has rejected it. It is zero if the request must not be repeated.
	Control Control
}

// GaveUp says that a request has failed for good after the tries in Rejections, so that its client
// has got a rejection.
type GaveUp struct {
	Rejections []*RejectedTry
	// ClientLeft says that the client has not waited for the end of the tries.
	ClientLeft bool
}

// Silence says that a request has got no response for long. A firewall that drops packets looks like
// a slow page.
type Silence struct{ Request }

// ControlResult is the result of a control request of a Check.
type ControlResult struct {
	Check *Check
	// Exit has carried the request. After Step.Elsewhere, it is not the exit of the Check.
	Exit Exit
	site.Summary
	// Sent is zero if the request has not got as far as the site, or the proxy has failed.
	Sent time.Time
}

// Normal reports whether the site has accepted the control request.
func (c *ControlResult) Normal() bool {
	return !c.Sent.IsZero() && c.Outcome == site.Normal && c.Grade != site.Erred
}

// TestSkipped says that a control request which was due, to test a paused or banned exit, has not
// been sent.
type TestSkipped struct {
	Check *Check
	// Later says that the control request that tests a banned exit may be sent later. Otherwise the
	// Check ends.
	Later bool
}

// Prohibition says that the vendor of a group does not allow the site.
type Prohibition struct{ Group string }

// Unwelcome says that the site refuses the client itself, through any exit.
type Unwelcome struct{ Sign site.Sign }

// ToldToWait says that a host whose rejections are not judged has asked a principal to keep an exit away.
// The wait is provisional, and ends with the host's next page, after which its rejections are judged.
type ToldToWait struct {
	Exit       Exit
	Principal  string
	RetryAfter time.Duration
}

// Exclusion says until when a banned exit stays out of use. The gateway keeps the exit out until the
// operator's cooldown has arrived.
type Exclusion struct {
	ID    string
	Until time.Time
}

// SharedPause says until when another gateway has an exit paused. That gateway tests the exit.
type SharedPause struct {
	ID    string
	Until time.Time

	// The remaining fields have the same meaning as those of gatewayapi.Pause.

	Principal   string
	RejectedFor time.Duration
	Refused     bool
	EndsPassed  int
	Sign        site.Sign
}

// SharedEvent is the gatewayapi.ExitEvent of another gateway.
type SharedEvent struct {
	ID        string
	Kind      gatewayapi.ExitEventKind
	At        time.Time
	Group     string
	Principal string
}

// SharedFacts is the gatewayapi.RejectingSite of another gateway.
type SharedFacts struct {
	Principal string
	Facts     []gatewayapi.SiteFact
}

// Unban clears some exits and groups at a user's request.
type Unban struct {
	// Exits has the IDs of the exits.
	Exits map[string]bool
	// Groups has the names of the groups.
	Groups map[string]bool
	// NamesSite says that the order is for this site, and not for all sites of the exits.
	NamesSite bool
}

// Rotation says that a proxy seems to change its address, so that each of its connections counts as an
// exit from now on. The proxy's pages are still counted together, in case it turns out not to rotate.
type Rotation struct{ ID string }

// Disposal says that an exit will never be used again.
type Disposal struct{ ID string }
