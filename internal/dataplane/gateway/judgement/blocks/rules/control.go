package rules

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// Answer is what a control request shows about a rejection.
type Answer uint8

// What a control request can show about a rejection, or which control request must follow it.
const (
	// ExitWorks means that the exit works, so that the URL, the credentials or chance has caused
	// the rejection.
	ExitWorks Answer = iota
	// ExitRejected means that the control request was rejected too, so that the exit is to blame.
	ExitRejected
	// NoAnswer means that the control request does not show whether the exit has caused the
	// rejection, so that only other requests can.
	NoAnswer
	// FileWorks means that a static file of the same kind as the refused one was served, so that
	// the refused file is probably missing. It does not clear the exit, because a cache may have
	// served the control request.
	FileWorks
	// FrontPageWorks means that the control request for the front page was served. That does not
	// clear the exit, because sites also ban from single sections.
	FrontPageWorks
	// FrontPageRefused means that the control request for the front page was refused. That does not
	// blame the exit, because some sites refuse that page to everybody.
	FrontPageRefused
	// MayBeCached means that the control request was refused with a random parameter, and normal
	// without. Either a cache hides a ban, or the site rejects the parameter, as it does for a
	// signed URL. A limit may also have ended in between.
	MayBeCached
	// GuestsAreLimited means that the site rate-limits requests without a login, which includes all
	// control requests.
	GuestsAreLimited
	// AskAsFetched repeats the control request without the random parameter.
	AskAsFetched
	// AskAgain repeats the control request as it was.
	AskAgain
	// Obsolete means that the exit was unbanned or the site forgotten while the control request was
	// under way.
	Obsolete
	// Separated means that the rejections have turned out to be the limit of one section or owner.
	Separated
)

// Check is what the views of a check have in common. A check is a series of control requests
// through one exit, each for a URL that should work.
type Check struct {
	// Sign is the kind of rejection of the client's try that has caused the check, and never that
	// of the current control request (Response.Got). If no request waits for the check, it is
	// Exit.LastSign.
	Sign site.Sign
	// Known is what has been learned about the kind of rejection in Sign.
	Known Facts
	Exit  Exit
	// KnownOfLast is what is known about the kind of the exit's last rejection (Exit.LastSign).
	KnownOfLast Facts
	Site        Site

	// Source says how the control request's URL is known.
	Source model.Source
	// IsTrusted says that the same control request has shown an exit to cause such rejections before.
	IsTrusted bool
	// Rejected counts the control requests of the check that the site has rejected so far.
	Rejected int
	// HasWaiting says that clients' requests wait for the result of the control requests. Otherwise
	// the control requests only test the exit, for example after a pause.
	HasWaiting bool
	// HasLogin says that the first request that waits for the control requests has cookies or
	// credentials.
	HasLogin bool
	// IsSigned says that the URL of that request has credentials of its own.
	IsSigned bool
	// LacksControl says that the crawl's requests, such as POSTs, cannot be repeated as control requests
	// to test an exit. Only the front page is left, or a page whose link may work only once.
	LacksControl bool
	// RefusedURLs counts the different requests that the exit was refused since its last page.
	RefusedURLs int
}

// NewCheck is the input of the table SkipControl. It describes a series of control requests through
// one exit, whose first request has not been sent yet.
type NewCheck struct {
	Check
	// EarlierTries counts the earlier rejections of the request.
	EarlierTries int
	// GuestsAreLimited says that the exit's last control request got a 429 whose end has not come.
	GuestsAreLimited bool
	// FrontPageWasRefused says that the site has refused its front page to the exit's group since
	// it last served that group.
	FrontPageWasRefused bool
}

// SkipControl picks the control requests that are not worth sending. Its result goes to
// AfterControl in place of what the request would have shown.
var SkipControl = newTable("SkipControl", []Rule[NewCheck, Answer]{
	{
		// The control request would meet the site's limit on requests without a login again.
		// Several refused URLs in a row get one again, because the exit may have been banned.
		Name: "guests-are-limited",
		When: func(v NewCheck) bool {
			areFew := v.RefusedURLs < model.RejectionsToBan
			return v.GuestsAreLimited && v.HasLogin && v.Sign.Outcome != site.Limited && areFew
		},
		Then: GuestsAreLimited,
	},
	{
		// The Site allows no control request, or no page is known that has had the missing text.
		Name: "no-url",
		When: func(v NewCheck) bool { return v.Source == model.None },
		Then: NoAnswer,
	},
	{
		// A control request for the front page says nothing about one exit if that page is refused
		// to the whole group.
		Name: "group-is-refused-front-page",
		When: func(v NewCheck) bool {
			refusedBefore := v.FrontPageWasRefused && (!v.Exit.WasServed || v.LacksControl && v.IsSigned)
			return v.Source == model.FrontPage && !v.IsTrusted && (v.Exit.IsOnTrial || refusedBefore)
		},
		Then: NoAnswer,
	},
	{
		// A request that goes from exit to exit at a site that has served none has had two control
		// requests for the front page already.
		Name: "front-page-was-asked-twice",
		When: func(v NewCheck) bool {
			wasAskedTwice := v.EarlierTries >= 2 && !v.Site.HasServed
			return v.Source == model.FrontPage && v.Sign.Outcome == site.Refused && wasAskedTwice
		},
		Then: NoAnswer,
	},
})

// Response is the input of the table Control. It describes the response to a control request.
type Response struct {
	Check
	// Got is the kind of rejection in the control request's own response, while Sign is that of the
	// rejection which that request should explain. Got is zero if the response was no rejection.
	// Exit.LastSign does not include it yet.
	Got site.Sign
	// WasSent says that the control request has got as far as the site, and that its proxy has not
	// failed.
	WasSent bool
	// IsNormal says that the site has accepted the control request.
	IsNormal bool
	// IsStatic says that the response is a file such as an image.
	IsStatic bool

	// IsRandom says that the control request had a random parameter, with which caches pass a
	// request on.
	IsRandom bool
	// HasWorkedBefore says that the site has served the front page before, if the control request is for
	// that page. For a link that may work only once, it says that such a link has worked again before.
	HasWorkedBefore bool
	// IsNewRefusal says that the site refuses its front page to exits that work too, but with a clearly
	// different page.
	IsNewRefusal bool
	// WasJustFetched says that another exit has just fetched the control request's URL.
	WasJustFetched bool
	// IsSameKindOfFile says that all waiting requests have the file extension of the control
	// request's URL.
	IsSameKindOfFile bool
	// IsOutsideSection says that the rejected request belongs to a section with a limit of its own,
	// and that the control request's URL does not.
	IsOutsideSection bool

	// RequestsRejected counts the rejections of the exit since its last page, without those of the
	// present control requests.
	RequestsRejected int
	// RefusedInARow counts the requests that the site has refused since its last page.
	RefusedInARow int
	// LimitsClients says that a client's request has recently got a 429.
	LimitsClients bool
}

// Control says what the response to a control request shows about whether the exit has caused a
// rejection.
var Control = newTable("Control", []Rule[Response, Answer]{
	{
		// Control requests carry no credentials, so they use up a quota for guests. Their 429 would
		// then pause an exit that still serves the login.
		Name: "only-guests-are-limited",
		When: func(v Response) bool {
			servesLogin := v.HasLogin && v.Exit.WasServed && !v.Exit.IsConfirmed && !v.LimitsClients
			return v.Got.Outcome == site.Limited && servesLogin
		},
		Then: GuestsAreLimited,
	},

	// The rules from here to "served" take every control request that the site has accepted.
	{
		// Object stores respond to a missing file with 403. That is far more common than a ban
		// behind a cache that ignores queries.
		Name: "file-is-missing",
		When: func(v Response) bool {
			similarFileWorks := v.IsNormal && v.IsStatic && v.IsSameKindOfFile && v.Rejected == 0
			mayBeMissing := model.IsBareRefusal(v.Sign) && !v.Known.RetryHelps && v.RefusedInARow <= model.MostMissingInARow
			return similarFileWorks && mayBeMissing
		},
		Then: FileWorks,
	},
	{
		// The site has rejected this very control request before, so its success is no accident.
		Name: "trusted-control-is-served",
		When: func(v Response) bool { return v.IsNormal && v.IsTrusted },
		Then: ExitWorks,
	},
	{
		// The control request was for one of the crawl's own pages, which a ban would cover.
		Name: "last-choice-is-served",
		When: func(v Response) bool { return v.IsNormal && v.Source == model.LastChoice && !v.IsStatic },
		Then: ExitWorks,
	},
	{
		// Many sites limit only their API, or serve their front page from a cache.
		Name: "served-but-unlike-the-crawl",
		When: func(v Response) bool { return v.isServedAtOnce() && v.LacksControl },
		Then: NoAnswer,
	},
	{
		// Many sites serve static files to banned addresses.
		Name: "static-file-after-refusal",
		When: func(v Response) bool { return v.isServedAtOnce() && v.Sign.Outcome == site.Refused && v.IsStatic },
		Then: NoAnswer,
	},
	{
		// Limits often leave out static files and the front page, and the limit of a section leaves
		// out the rest of the site.
		Name: "served-outside-the-limit",
		When: func(v Response) bool {
			mayBeLeftOut := v.IsStatic || v.Source == model.FrontPage || v.IsOutsideSection
			return v.isServedAtOnce() && v.Sign.Outcome == site.Limited && mayBeLeftOut
		},
		Then: NoAnswer,
	},
	{
		// The other exit has just put the page into any cache.
		Name: "served-after-other-exit",
		When: func(v Response) bool { return v.IsNormal && v.WasJustFetched },
		Then: NoAnswer,
	},
	{
		// The control request was refused with a random parameter (see
		// "parameter-may-be-rejected"), and is now served without it.
		Name: "served-only-without-parameter",
		When: func(v Response) bool {
			return v.IsNormal && v.Sign.Outcome == site.Refused && v.Source == model.Fetched && !v.IsRandom
		},
		Then: MayBeCached,
	},
	{
		// A site may serve its front page to an exit that it bans from other pages.
		Name: "front-page-is-served",
		When: func(v Response) bool {
			return v.isServedAtOnce() && v.Sign.Outcome == site.Refused && v.Source == model.FrontPage
		},
		Then: FrontPageWorks,
	},
	{
		// The exit works, so the URL, the credentials or chance has caused the rejection.
		Name: "served",
		When: func(v Response) bool { return v.IsNormal },
		Then: ExitWorks,
	},

	{
		// The control request has failed for a reason of its own, such as its proxy.
		Name: "control-is-broken",
		When: func(v Response) bool {
			return !v.WasSent || v.Got.Outcome == site.Normal || v.Got.Outcome == site.Unwelcome
		},
		Then: NoAnswer,
	},
	{
		// This control request has shown the exit to cause its rejections before. That does not
		// count if it is now refused for the first time, because any URL can have confirmed a
		// timeout or a limit, even one that the site refuses to everybody.
		Name: "trusted-control-is-rejected",
		When: func(v Response) bool {
			isFirstRefusal := v.Got.Outcome == site.Refused && v.Sign.Outcome != site.Refused
			return v.IsTrusted && !isFirstRefusal && !v.mayBeRefusedToAll()
		},
		Then: ExitRejected,
	},
	{
		// The control request's link may work only once, so its rejection says nothing about the exit.
		Name: "last-choice-may-be-used-up",
		When: func(v Response) bool { return v.Source == model.LastChoice && !v.HasWorkedBefore },
		Then: NoAnswer,
	},
	{
		// An error in response to the control request does not confirm that the site refuses the exit.
		Name: "error-after-refusal",
		When: func(v Response) bool {
			return v.Sign.Outcome == site.Refused && v.Got.Outcome != site.Refused && v.Got.Outcome != site.Limited
		},
		Then: NoAnswer,
	},
	{
		// The front page has never been seen to work, so the site may refuse it to everybody. That
		// does not hold if a block page has replaced its usual refusal.
		Name: "front-page-is-refused",
		When: Response.mayBeRefusedToAll,
		Then: FrontPageRefused,
	},
	{
		// Until a control request has worked with a random parameter, the site may reject only that.
		Name: "parameter-may-be-rejected",
		When: func(v Response) bool {
			isUntested := v.Source == model.Fetched && v.IsRandom && v.Got.Outcome != site.Unreachable
			return isUntested && (v.Got.Outcome == site.Refused || v.needsTwoControls())
		},
		Then: AskAsFetched,
	},
	{
		// One rejected control request is too little if a ban would follow at once, or the limit
		// may be on the login.
		Name: "one-rejection-is-not-enough",
		When: func(v Response) bool { return v.Rejected == 0 && v.needsTwoControls() },
		Then: AskAgain,
	},
	{
		// The exit is rejected for a URL that should work.
		Name: "rejected",
		Then: ExitRejected,
	},
})

// isServedAtOnce reports whether the site has accepted the control request, and rejected none before it.
func (v Response) isServedAtOnce() bool { return v.IsNormal && v.Rejected == 0 }

// mayBeRefusedToAll reports whether the control request is for a front page that working exits may be
// refused in the same way.
func (v Response) mayBeRefusedToAll() bool {
	return v.Got.Outcome == site.Refused && v.Source == model.FrontPage && !v.HasWorkedBefore && !v.IsNewRefusal
}

// needsTwoControls reports whether one rejected control request is too little to blame the exit.
func (v Response) needsTwoControls() bool {
	// A second control request would add nothing, be slow, or be unwelcome.
	if v.Exit.IsOnTrial || !v.Exit.IsBeingChecked || v.Got == site.Timeout || model.AnnouncesLimit(v.Got) {
		return false
	}

	// If a ban follows at once, a random 403 must not be enough.
	bansAtOnce := v.Exit.LastSign.Final || v.KnownOfLast.BansByAddress
	mayBeRandom := bansAtOnce && v.RequestsRejected < model.RejectionsToBan-1
	// The limit may be on the login, and this control request just unlucky.
	mayBeLogin := v.HasLogin && v.Exit.WasServed && !v.KnownOfLast.MeansLimit
	return mayBeRandom || mayBeLogin
}
