package rules

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// urlsBehindCache is how many different refused URLs in a row show that the exit is the cause of
// the refusals, if its control request is refused too, but only when that cannot come from a cache.
const urlsBehindCache = 3

// EndedCheck is the input of the table AfterControl. It describes a series of control requests
// through one exit, whose last request has ended or was skipped.
type EndedCheck struct {
	Check
	Answer Answer
	// ControlHasQuery says that the control request's own URL has a query.
	ControlHasQuery bool
	// ControlErred says that a control request which usually works has got an error of the site.
	ControlErred bool
	// RefusedURLsAtSite counts the different requests that were refused through any exit since the
	// site's last page.
	RefusedURLsAtSite int
	// WasRefusedBefore says that the first waiting request was refused through an exit that has
	// worked since, so that it may be forbidden.
	WasRefusedBefore bool
	// NewURLsInARow counts the different rejected requests in a row that were not refused before.
	NewURLsInARow int
	// RefusedInARow is as in Response.
	RefusedInARow int
	// HasExpired says that the URLs of all waiting requests state an end that has passed.
	HasExpired bool
	// MayBeDead says that the first waiting request is for a link that may be refused through every
	// exit, and gets LinkTests.
	MayBeDead bool
	// IsStuck says that this request has a session or a login, and cannot try another exit.
	IsStuck bool
}

// Cause is what a check has found out about whether its exit causes the rejections.
type Cause uint8

// What control requests can show about whether an exit causes its rejections. If the exit is
// blamed, Ban and HoldBack decide about it, and PerRequest gives the verdicts.
const (
	// Unclear means that the cause of the rejections was not found. It leaves the exit in use,
	// unless it was told to slow down or had been shown to cause them before. It is paused then.
	Unclear Cause = iota
	// NotAsked means that the check has ended without judging the exit, whose state stays as it is.
	NotAsked
	// NotTheExit means that the exit has not caused the rejections.
	NotTheExit
	// ExitByControl blames the exit for the rejections, because its control request was rejected
	// too.
	ExitByControl
	// ExitBehindCache blames the exit, because only a cache seems to serve it.
	ExitBehindCache
	// ExitByRequests blames the exit, on the evidence of the clients' requests alone.
	ExitByRequests
)

// IsExit reports whether c blames the exit.
func (c Cause) IsExit() bool { return c >= ExitByControl }

// Conclusion is the result of AfterControl. Its Ruling is for all requests that wait for the
// control requests.
type Conclusion struct {
	Ruling
	Cause Cause
	// MayBeForbiddenURLs says that the operator is told that the URLs may simply be forbidden.
	MayBeForbiddenURLs bool
}

// AfterControl decides at the end of a check whether the exit has caused the rejections, and which
// verdict the waiting requests get.
var AfterControl = newTable("AfterControl", []Rule[EndedCheck, Conclusion]{
	{
		// The exit was unbanned or the site forgotten, so the result of the control request no
		// longer matters.
		Name: "check-is-obsolete",
		When: func(v EndedCheck) bool { return v.Answer == Obsolete },
		Then: Conclusion{Cause: NotAsked, Ruling: Ruling{Verdict: Unknown}},
	},
	{
		// The exit's pause goes on in the record of that section or owner.
		Name: "limit-of-one-scope",
		When: func(v EndedCheck) bool { return v.Answer == Separated },
		Then: Conclusion{Cause: NotAsked, Ruling: Ruling{Verdict: Paused}},
	},
	{
		// The exit is rejected for a URL that works.
		Name: "control-is-rejected",
		When: func(v EndedCheck) bool { return v.Answer == ExitRejected },
		Then: Conclusion{Cause: ExitByControl},
	},
	{
		// An earlier block has covered the front page, but the next one may cover only the links.
		Name: "only-front-page-clears-exit",
		When: func(v EndedCheck) bool {
			return v.Answer == ExitWorks && v.Source == model.FrontPage && v.MayBeDead && !v.HasExpired
		},
		Then: Conclusion{Cause: NotTheExit, Ruling: Ruling{Verdict: Forbidden, BlamesRequest: true, ExitNotCleared: true}},
	},
	{
		// The control request has worked, so the URL or chance is to blame. Errors and limits are often
		// temporary, and so are refusals at a site where earlier ones were.
		Name: "exit-works-and-sign-passes",
		When: func(v EndedCheck) bool {
			hasPassed := v.Rejected > 0 || v.Known.MeansChance || v.Known.MeansLimit
			return v.Answer == ExitWorks && (v.Sign.Outcome != site.Refused || hasPassed)
		},
		Then: Conclusion{Cause: NotTheExit, Ruling: Ruling{Verdict: Occasional, BlamesRequest: true}},
	},
	{
		// The exit works, and no such refusal is known to have passed, so the URL is forbidden.
		Name: "exit-works-and-url-is-refused",
		When: func(v EndedCheck) bool { return v.Answer == ExitWorks },
		Then: Conclusion{Cause: NotTheExit, Ruling: Ruling{Verdict: Forbidden, BlamesRequest: true}},
	},
	{
		// A similar static file works, so the refused file is probably missing, and no other exit
		// would find it either.
		Name: "file-is-missing",
		When: func(v EndedCheck) bool { return v.Answer == FileWorks && v.Exit.WasServed },
		Then: Conclusion{Ruling: Ruling{Verdict: Forbidden, BlamesRequest: true, ExitNotCleared: true, NoSearch: true}},
	},
	{
		// The URL is the likelier cause, but a banned exit could have got the same response.
		Name: "weak-control-works",
		When: func(v EndedCheck) bool { return v.Answer == FileWorks || v.Answer == FrontPageWorks },
		Then: Conclusion{Ruling: Ruling{Verdict: Forbidden, BlamesRequest: true, ExitNotCleared: true}},
	},
	{
		// The control request's random parameter may have broken the signature of its URL.
		Name: "control-may-be-signed",
		When: func(v EndedCheck) bool { return v.Answer == MayBeCached && v.ControlHasQuery },
		Then: Conclusion{Ruling: Ruling{Verdict: Unknown, ExitNotCleared: true}},
	},
	{
		// Too few URLs were refused to show that a cache hides a ban. Other requests can settle
		// that while this one pauses.
		Name: "too-early-to-blame-cache",
		When: func(v EndedCheck) bool {
			areFew := max(v.RefusedURLs, v.RefusedURLsAtSite) < urlsBehindCache
			return v.Answer == MayBeCached && areFew && !v.Exit.IsConfirmed && !v.KnownOfLast.BansByAddress
		},
		Then: Conclusion{Ruling: Ruling{Verdict: Occasional, ExitNotCleared: true}},
	},
	{
		// Many URLs are refused, and the control request works only when a cache can serve it.
		Name: "cache-hides-ban",
		When: func(v EndedCheck) bool { return v.Answer == MayBeCached },
		Then: Conclusion{Cause: ExitBehindCache},
	},
	{
		// The exit has served the login so far, and a few refused URLs do not outweigh that.
		Name: "refused-while-guests-are-limited",
		When: func(v EndedCheck) bool {
			return v.Answer == GuestsAreLimited && v.wasRefused() && v.RefusedURLs < model.RejectionsToBan
		},
		Then: Conclusion{Ruling: Ruling{Verdict: Forbidden, BlamesRequest: true, ExitNotCleared: true}},
	},

	// From here on, no control request has shown whether the exit causes the rejections, so only
	// the clients' requests can.
	{
		// The control request has only tested the exit, and no request is waiting for a verdict.
		Name: "test-shows-nothing",
		When: func(v EndedCheck) bool { return !v.HasWaiting },
		Then: Conclusion{},
	},
	{
		// No control request has explained the rejection, but it is a limit or an error, and those
		// often pass.
		Name: "unexplained-error",
		When: func(v EndedCheck) bool { return !v.wasRefused() && !v.LacksControl },
		Then: Conclusion{Ruling: Ruling{Verdict: Occasional}},
	},
	{
		// Limits and errors often pass, but in a crawl without control requests only later tries
		// can show that the exit works.
		Name: "few-errors-without-control",
		When: func(v EndedCheck) bool { return !v.wasRefused() && !v.areTooManyInARow() },
		Then: Conclusion{Ruling: Ruling{Verdict: Occasional, ExitNotCleared: true}},
	},
	{
		// The refused link states an end that has passed, so that no exit would be served.
		Name: "link-has-expired",
		When: func(v EndedCheck) bool { return v.HasExpired },
		Then: Conclusion{Ruling: Ruling{Verdict: Forbidden, ExitNotCleared: true, NoSearch: true}},
	},
	{
		// Any number of pages may never have had the text that the Site expects.
		Name: "text-may-never-have-been-there",
		When: func(v EndedCheck) bool { return v.Exit.LastSign.Lacks != 0 && !v.Exit.IsOnTrial },
		Then: Conclusion{Ruling: Ruling{Verdict: Unknown, ExitNotCleared: true}},
	},
	{
		// So many URLs in a row are rarely all forbidden, so the exit is blamed. It has worked
		// before, though, so the operator is told that the URLs may be forbidden.
		Name: "many-urls-in-a-row",
		When: func(v EndedCheck) bool { return v.areTooManyInARow() && v.Exit.WasServed && !v.workElsewhere() },
		Then: Conclusion{Cause: ExitByRequests, MayBeForbiddenURLs: true},
	},
	{
		// Too many different URLs in a row were rejected through an exit that has never worked, or
		// although such URLs work through other exits.
		Name: "many-urls-and-no-page",
		When: EndedCheck.areTooManyInARow,
		Then: Conclusion{Cause: ExitByRequests},
	},
	{
		// The try has tested whether the site still refuses a blocked group, so its refusal is
		// enough to blame the exit.
		Name: "trial-is-refused",
		When: func(v EndedCheck) bool { return v.Exit.IsOnTrial },
		Then: Conclusion{Cause: ExitByRequests},
	},
	{
		// Such refusals have passed before, as a limit or by chance.
		Name: "refusals-have-passed",
		When: func(v EndedCheck) bool {
			known := v.KnownOfLast
			byChance := v.WasRefusedBefore && known.MeansChance && v.Site.frequency(known) != Rarely
			return v.LacksControl && known.MeansLimit || byChance
		},
		Then: Conclusion{Ruling: Ruling{Verdict: Occasional}},
	},
	{
		// If the site refused the exit, it would probably have refused the control request too.
		// That request's error may be a limit that the client's request got past.
		Name: "control-got-error",
		When: func(v EndedCheck) bool { return v.ControlErred && v.Exit.WasServed },
		Then: Conclusion{Ruling: Ruling{Verdict: Occasional}},
	},
	{
		// The request is not known to be forbidden, so the exit may still be the cause of the refusal.
		Name: "new-url-is-refused",
		When: func(v EndedCheck) bool { return v.NewURLsInARow > 0 && !v.WasRefusedBefore },
		Then: Conclusion{Ruling: Ruling{Verdict: Unknown, ExitNotCleared: true}},
	},
	{
		// The exit is refused new URLs too, so this refusal says nothing about its URL.
		Name: "old-url-among-new-ones",
		When: func(v EndedCheck) bool { return v.NewURLsInARow > 0 },
		Then: Conclusion{Ruling: Ruling{Verdict: Unknown}},
	},
	{
		// No control request has shown whether the exit causes the refusals, and the only requests
		// that the exit is refused were refused before, so their URLs are probably forbidden.
		Name: "only-old-urls-are-refused",
		Then: Conclusion{Ruling: Ruling{Verdict: Forbidden, BlamesRequest: true}},
	},
})

func (v EndedCheck) wasRefused() bool { return v.Exit.LastSign.Outcome == site.Refused }

// othersServe reports whether the site has served other exits during this exit's run of refusals, and
// whether refused URLs have worked on a retry, if the request can have one.
func (v EndedCheck) othersServe() bool {
	return (v.KnownOfLast.RetryHelps || v.IsStuck) && v.RefusedInARow < v.NewURLsInARow
}

// workElsewhere reports whether the refused URLs have worked on a retry while other exits were served.
func (v EndedCheck) workElsewhere() bool { return v.KnownOfLast.RetryHelps && v.othersServe() }

// mayHaveLapsed reports whether the refused URLs may be signed links that have lapsed together, as those
// of one album do. Their exit is then blamed only if refused links work through other exits.
func (v EndedCheck) mayHaveLapsed() bool {
	isExplained := v.othersServe() || v.KnownOfLast.MeansLimit || v.Exit.IsOnTrial
	return v.MayBeDead && model.IsPlain403(v.Exit.LastSign) && !isExplained
}

// areTooManyInARow reports whether so many different requests were rejected that the exit must have
// caused the rejections. A crawl without control requests needs fewer, because it has no other
// evidence, but twice as many if the site has recently forbidden single requests.
func (v EndedCheck) areTooManyInARow() bool {
	switch {
	case v.WasRefusedBefore, v.mayHaveLapsed():
		return false
	case v.IsSigned && v.Exit.WasServed && v.othersServe(): // A host that signs its files also guards them.
	case !v.LacksControl, !v.Exit.HasWorked:
		return v.NewURLsInARow >= model.URLsWithoutControl
	case v.KnownOfLast.MeansBadURL && v.Source != model.LastChoice:
		return v.NewURLsInARow >= 2*model.RejectionsToBan
	}
	return v.NewURLsInARow >= model.RejectionsToBan
}
