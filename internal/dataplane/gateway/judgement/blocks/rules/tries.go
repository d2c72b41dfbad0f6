package rules

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// Judged is the input of the tables LastTry and ExtraTries. It describes a rejection that has got
// its verdict.
type Judged struct {
	Rejection
	Ruling Ruling
}

// Ending is the result of the table LastTry. It only adds detail, because the match itself ends the
// tries.
type Ending struct {
	// BlamesCookies says that the request's cookies are a likelier cause than its URL.
	BlamesCookies bool
}

// LastTry picks the requests that get no further try. Any row that matches sets Ruling.Final, so a
// row needs no Then. It runs after the verdict is known, so that one row covers the rulings of all
// earlier tables. A row of those tables that always ends the tries sets Final itself. If Final
// stays unset, package retry counts the try by its verdict.
var LastTry = newTable("LastTry", []Rule[Judged, Ending]{
	{
		// The exit works, and another one would be refused the same cookies.
		Name: "old-cookies-are-refused",
		When: func(v Judged) bool {
			return v.Request.OldCookies && v.Ruling.Verdict.LeavesURLInDoubt() && v.Ruling.BlamesRequest
		},
		Then: Ending{BlamesCookies: true},
	},
	{
		// A request whose cookies may belong to another address is repeated only if the exit is
		// shown to have caused the rejection.
		Name: "old-cookies-are-unexplained",
		When: func(v Judged) bool { return v.Request.OldCookies && v.Ruling.Verdict.LeavesURLInDoubt() },
	},
	{
		// The site is still down, and a user has ended the hold for its outage with epx unban.
		Name: "outage-is-released",
		When: func(v Judged) bool { return v.Site.IsReleased },
	},
	{
		// Quick tries have helped neither this signed link nor those before it. It gets only the tries
		// of `Retry/link-may-be-blocked` and `Retry/link-may-work-elsewhere`.
		Name: "quick-tries-help-no-link",
		When: func(v Judged) bool {
			tests, wereInVain := v.LinkTests(), v.URL.FollowsDeadLink || v.Earlier.Count >= site.DefaultMaxTries-1
			return tests.Elsewhere || wereInVain && !tests.Until.IsZero()
		},
	},
	{
		// The URL has failed twice, and retries have not helped others with this kind of rejection.
		Name: "retries-are-in-vain",
		When: func(v Judged) bool {
			hasFailedTwice := v.Ruling.BlamesRequest && v.Earlier.SuspectURL
			return v.Ruling.Verdict == Occasional && hasFailedTwice && v.retriesAreInVain()
		},
	},
})

// Allowance is the result of ExtraTries. It says which tries do not count against maxTries.
type Allowance struct {
	// ForFrequency is for the tries that were rejected while the site rejected many working URLs.
	ForFrequency bool
	// ForRepeats is for the tries that were repeated through one working exit, without a control
	// request and with no page in between.
	ForRepeats bool
	// NoSearch says that the request is not worth a search through all exits.
	NoSearch bool
}

// ExtraTries says whether a request may get more tries than its Site's maxTries.
var ExtraTries = newTable("ExtraTries", []Rule[Judged, Allowance]{
	{
		// Further tries have not helped other URLs.
		Name: "none-beside-bad-urls",
		When: func(v Judged) bool {
			return v.Ruling.Verdict == Unknown && !v.Sign.HasRetryAfter && (v.Known.MeansBadURL || v.URL.FollowsDeadLink)
		},
	},
	{
		// The request is a HEAD, and the site may not support that method.
		Name: "none-for-head",
		When: func(v Judged) bool { return v.URL.HeadIsUnproven },
		Then: Allowance{NoSearch: true},
	},
	{
		// The exit has worked and no retry has helped so far, so the file is probably missing.
		Name: "none-without-learning",
		When: func(v Judged) bool {
			return v.Request.NoLearning && model.IsBareRefusal(v.Sign) && v.Exit.WasServed && !v.Known.RetryHelps
		},
	},
	{
		// Repeats add no evidence against the URL. A limit may have rejected them all, and have let
		// the control request after them pass.
		Name: "may-be-limit",
		When: func(v Judged) bool { return model.CanBeLimit(v.Sign) && !v.Known.MeansBadURL },
		Then: Allowance{ForFrequency: true, ForRepeats: true},
	},
	{
		// The extra tries depend on how often the site rejects URLs that work. There are none while
		// that is rare.
		Name: "by-frequency",
		Then: Allowance{ForFrequency: true},
	},
})

const (
	// extraSometimes bounds the extra tries of one request while the site sometimes rejects working
	// URLs. They are few, because the evidence is weak and repeated refusals can provoke a ban.
	extraSometimes = 3
	// extraOften bounds the extra tries while the site often rejects working URLs.
	extraOften = 16
)

// Tries counts the rejected tries of one request.
type Tries struct {
	// ByFrequency counts the tries by how often the site was rejecting working URLs.
	ByFrequency [Often + 1]int
	// Repeats counts the tries that were repeated through one working exit, without a control
	// request and with no page in between.
	Repeats int
}

// Count returns how many of the tries are extra, if the last one got that kind of rejection.
func (a Allowance) Count(tries Tries, sign site.Sign) (extra int) {
	most := extraSometimes
	if sign.Outcome == site.Failed { // Repeating an error provokes no ban.
		most *= 2
	}

	if a.ForFrequency {
		extra = min(tries.ByFrequency[Sometimes], most) + min(tries.ByFrequency[Often], extraOften)
	}
	if a.ForRepeats {
		extra = max(extra, min(tries.Repeats, extraSometimes))
	}
	return extra
}

// Frequency says how often the site has just rejected such requests although their URLs work.
func (v Rejection) Frequency() Frequency {
	if v.meetsKnownLimit() {
		return Often
	}

	frequency := v.Site.frequency(v.Known)
	if v.Login.IsLimited && v.Known.MeansChance {
		return max(frequency, Sometimes)
	}
	return frequency
}

// meetsKnownLimit reports whether the try has got the 429 of a limit whose rate is being followed,
// at a site where that status has not meant a bad URL. A served control request then says little
// about the URL, because it has waited for the learned rate, and the limit has refilled meanwhile.
// Just above the limit, every other try fails, which the site's recent rejections show only later.
func (v Rejection) meetsKnownLimit() bool {
	return v.saysLimit() && v.Request.IsPaced && v.Known.MeansLimit && !v.Known.MeansBadURL
}
