package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

const (
	// rejectionsToBan is how many rejections in a row, a control among them, a ban without waiting needs.
	rejectionsToBan = 3
	// urlsWithoutControl is how many different refused URLs in a row show that the exit is the cause. urlsBehindCache is that number if the
	// control is refused too, but only when it cannot come from a cache.
	urlsWithoutControl, urlsBehindCache = 10, 3
)

// Check is a series of control requests through one exit.
type Check struct {
	Exit    Exit
	Origin  Origin
	Control Control

	question question
	step     Step
	// rejected counts the control requests that the site has rejected.
	rejected int
	// trusted says that the control, in the form in which it is sent, has shown the exit to be the cause. Its success then clears the exit.
	trusted bool
	// waiting has the rejections that wait for the answer. The first has caused the check.
	waiting []*RejectedTry
	// lacksControl says that the site serves requests like the rejected one, and that none of them can be a control.
	lacksControl bool
	// erred says that a control which usually works has got an error of the site.
	erred bool
	// silentSince is when the request was sent that has got no response.
	silentSince time.Time
	// retests counts the tests since the exit was banned.
	retests int
}

type question uint8

const (
	// whyRejected asks whether the exit is the cause of a rejection. Its later tests ask whether it still is.
	whyRejected question = iota
	// whyServedElsewhere is the same, with a control that another exit has just fetched.
	whyServedElsewhere
	// whySilent asks on a new connection whether the exit reaches the site at all.
	whySilent
	// isPageUsable and isFrontPageUsable ask whether a page could be a control later.
	isPageUsable
	isFrontPageUsable
)

// Step is a control request that a Check needs. Its result must be passed to Site.Observe.
type Step struct {
	Kind StepKind
	// At is the earliest time for it.
	At   time.Time
	Path string
	// Random asks for a random parameter, with which caches pass the request on. AsSent asks for all fields of the client's request, and Fresh
	// for a new connection. Full says that the head of the response may not be enough.
	Random, AsSent, Fresh, Full bool
	// Had is as in Control.
	Had site.TextsID
	// Elsewhere asks to send the control through another exit of the same tier first, if one works.
	Elsewhere bool
	// IfWanted says that the test is worth sending only while requests wait. AfterBan says that it may lift a ban.
	IfWanted, AfterBan bool
	// Precautionary says that nothing has gone wrong so far.
	Precautionary bool
}

// StepKind is the kind of a Step.
type StepKind uint8

// The kinds.
const (
	Stop StepKind = iota
	// Urgent is a control that requests may be waiting for. It follows the client's try under the same lease.
	Urgent
	// Test is one after a pause or a ban.
	Test
)

func newCheck(ask question, e Exit, origin Origin, control Control) *Check {
	random := control.Source != Stated && ask != whyServedElsewhere && ask != isPageUsable
	step := Step{Kind: Urgent, Path: control.Path, Random: random, AsSent: ask == whyServedElsewhere, Fresh: ask == whySilent}
	step.Had = control.Had
	step.Precautionary = ask == isPageUsable || ask == isFrontPageUsable
	return &Check{Exit: e, Origin: origin, Control: control, question: ask, step: step}
}

// ThroughOtherExit returns a step of q as it is sent through another exit than that of q.
func (q *Check) ThroughOtherExit(step Step) Step {
	if q.Control.OwnExit {
		step.Path = frontPage.Path
		step.Had = 0
	}
	return step
}

// sign returns that of the rejection which q asks about. x is the record of its exit.
func (q *Check) sign(x *exit) site.Sign {
	if len(q.waiting) > 0 {
		return q.waiting[0].Sign
	}
	return x.rejectionRun.sign
}

// answer is what a control request shows about a rejection.
type answer uint8

const (
	// exitWorks blames the URL, the credentials or chance. exitRejected blames the exit.
	exitWorks answer = iota
	exitRejected
	// noAnswer means that the control shows nothing, so that only other requests can.
	noAnswer
	// fileWorks excuses a refused file of the same kind. It does not clear the exit, because a cache may have served it.
	fileWorks
	// frontPageWorks does not clear the exit, because sites also ban from single sections. frontPageRefused does not blame it, because some
	// sites refuse that page to everybody.
	frontPageWorks
	frontPageRefused
	// mayBeCached means that the control was refused with a random parameter, and normal without. Either a cache hides a ban, or the site
	// rejects the parameter, as it does for a signed URL. A limit may also have ended in between.
	mayBeCached
	// askAsFetched repeats the control without the parameter, and askAgain as it was.
	askAsFetched
	askAgain
)

// weigh says what c shows about a rejection with that sign. needed is how many rejected controls blame the exit. It changes nothing.
func (q *Check) weigh(c *ControlResult, sign site.Sign, needed int) answer {
	if c.Normal() {
		return q.weighNormal(c, sign)
	}
	isRejection := c.Outcome == site.Refused || c.Outcome == site.Limited
	parameterIsUntested := q.Control.Source == Fetched && q.step.Random && c.Outcome != site.Unreachable
	// Any URL can confirm a timeout or a limit, even one that the site refuses to everybody.
	isFirstRefusal := c.Outcome == site.Refused && sign.Outcome != site.Refused
	switch {
	case c.Sent.IsZero(), c.Outcome == site.Normal, c.Outcome == site.Unwelcome:
		// The control has failed for a reason of its own.
		return noAnswer
	case q.trusted && !isFirstRefusal:
		return exitRejected
	case q.Control.Source == LastChoice && !q.Control.Works:
		// The link may have been used up.
		return noAnswer
	case sign.Outcome == site.Refused && !isRejection:
		// An error does not confirm a refusal.
		return noAnswer
	case c.Outcome == site.Refused && q.Control.Source == FrontPage && !q.Control.Works:
		return frontPageRefused
	case parameterIsUntested && c.Outcome == site.Refused, parameterIsUntested && needed > 1:
		// Until a control has worked with a random parameter, the site may reject only that.
		return askAsFetched
	case q.rejected+1 < needed:
		return askAgain
	}
	return exitRejected
}

// weighNormal is weigh for a control that the site has accepted.
func (q *Check) weighNormal(c *ControlResult, sign site.Sign) answer {
	firstAfterRefusal := q.rejected == 0 && sign.Outcome == site.Refused
	firstAfterLimit := q.rejected == 0 && sign.Outcome == site.Limited
	switch {
	case q.trusted:
	case q.Control.Source == LastChoice && !c.Static:
	case q.rejected == 0 && q.lacksControl:
		// Many sites limit only their API, or serve their front page from a cache.
		return noAnswer
	case firstAfterRefusal && c.Static:
		// Many sites serve static files to banned addresses.
		return noAnswer
	case firstAfterLimit && c.Static, firstAfterLimit && q.Control.Source == FrontPage:
		// Limits often leave out static files and the front page.
		return noAnswer
	case q.question == whyServedElsewhere:
		// The other exit has just put the page into any cache.
		return noAnswer
	case sign.Outcome == site.Refused && q.Control.Source == Fetched && !q.step.Random:
		return mayBeCached
	case firstAfterRefusal && q.Control.Source == FrontPage:
		return frontPageWorks
	}
	return exitWorks
}
