package blocks

import (
	"path"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/controls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// Check is a series of control requests through one exit. Each fetches a URL that should work,
// usually to see whether the site rejects the exit.
type Check struct {
	Exit    Exit
	Origin  Origin
	Control Control

	question question
	// step is the next control request.
	step Step
	// rejected counts the control requests that the site has rejected.
	rejected int
	// trusted says that the control request, in the form in which it is sent, has shown the exit to
	// cause the rejections. Its success then clears the exit.
	trusted bool
	// waiting has the rejections that wait for the result of these control requests. The first
	// rejection has caused them.
	waiting []*RejectedTry
	// lacksControl says that the site serves requests like the rejected one, and that none of them
	// can routinely be repeated as a control request to test an exit.
	lacksControl bool
	// erred says that a control request which usually works has got an error of the site.
	erred bool
	// silentSince is when the request was sent that has got no response.
	silentSince time.Time
	// retests counts the control requests that have been scheduled to test the exit since it was
	// banned, whether or not they were sent.
	retests int
}

// question is what a Check finds out.
type question uint8

const (
	// whyRejected asks whether the exit is the cause of a rejection. Later control requests ask
	// whether it still is.
	whyRejected question = iota
	// whyServedElsewhere asks whether the exit is the cause of a rejection, by fetching through it
	// a URL that another exit has just fetched.
	whyServedElsewhere
	// whySilent asks on a new connection whether the exit reaches the site at all.
	whySilent
	// isPageUsable asks whether a page works without its login, and so could be fetched later to
	// test an exit.
	isPageUsable
	// isFrontPageUsable asks whether the front page could be fetched later to test an exit.
	isFrontPageUsable
)

// Step is a control request that a Check needs. Its result must be passed to Site.Observe.
type Step struct {
	Kind StepKind
	// At is the earliest time for the request.
	At   time.Time
	Path string
	// Random asks for a random parameter, with which caches pass the request on.
	Random bool
	// AsSent asks for all header fields of the client's request.
	AsSent bool
	// Fresh asks for a new connection.
	Fresh bool
	// Full says that the response's head may not show the rejection, so that the body may be needed.
	Full bool
	// Had is set if the page has had those expected texts, so that their absence is a rejection.
	Had site.TextsID
	// Elsewhere asks to send the control request through another exit of the same tier first, if
	// one works.
	Elsewhere bool
	// IfWanted says that the control request, which tests an exit that is held back, is worth
	// sending only while requests wait.
	IfWanted bool
	// AfterBan says that the control request goes through a banned exit, and may lift the ban if it
	// succeeds.
	AfterBan bool
	// Precautionary says that nothing has gone wrong so far: the request only shows whether its URL
	// could test an exit later.
	Precautionary bool
}

// StepKind says whether a Step ends its Check, or which kind of control request it is.
type StepKind uint8

// The kinds of step that a Check can take next.
const (
	// Stop means that the Check has ended, and that no further control request is sent.
	Stop StepKind = iota
	// Urgent is a control request that requests may be waiting for. It follows the client's try
	// under the same lease.
	Urgent
	// Test is a control request that shows whether the site accepts a paused or banned exit again.
	Test
)

func newCheck(ask question, e Exit, origin Origin, control Control) *Check {
	step := Step{
		Kind:          Urgent,
		Path:          control.Path,
		Had:           control.Had,
		Random:        control.Source != model.Stated && ask != whyServedElsewhere && ask != isPageUsable,
		AsSent:        ask == whyServedElsewhere,
		Fresh:         ask == whySilent,
		Precautionary: ask == isPageUsable || ask == isFrontPageUsable,
	}
	return &Check{Exit: e, Origin: origin, Control: control, question: ask, step: step}
}

// ThroughOtherExit returns a step of c as it is sent through another exit than that of c.
func (c *Check) ThroughOtherExit(step Step) Step {
	if c.Control.OwnExit {
		step.Path = controls.FrontPage().Path
		step.Had = 0
	}
	return step
}

// sign returns the kind of rejection that c asks about. x is the record of its exit.
func (c *Check) sign(x *exit) site.Sign {
	if len(c.waiting) > 0 {
		return c.waiting[0].Sign
	}
	return x.rejectionRun.sign
}

// isForSameKindOfFile reports whether requests wait for c, and all are for files like the one that
// its control request fetches. A refusal does not say what its page would have been, so only the
// URL can show that.
func (c *Check) isForSameKindOfFile() bool {
	kind := extensionOf(c.Control.Path)
	isOtherKind := func(r *RejectedTry) bool { return extensionOf(r.Path) != kind }
	return len(c.waiting) > 0 && kind != "" && kind != ".php" && !slices.ContainsFunc(c.waiting, isOtherKind)
}

func extensionOf(url string) string {
	url, _, _ = strings.Cut(url, "?")
	return path.Ext(url)
}
