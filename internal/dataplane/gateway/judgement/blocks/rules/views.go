package rules

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// Rejection describes one rejected try. It is the input of the tables Screen and Plan.
type Rejection struct {
	// Sign is how the site has rejected the try.
	Sign site.Sign
	// Known is what has been learned about the try's kind of rejection.
	Known Facts
	// RetryAfter is the wait that the site has stated, or 0.
	RetryAfter time.Duration

	Request Request
	Earlier EarlierTries
	URL     URL
	Login   Login
	Exit    Exit
	Site    Site
}

// Facts is what has been learned about one kind of rejection at a site, such as a status or a
// challenge. blocks/facts.go says for how long.
type Facts struct {
	// MeansLimit says that exits which got this kind of rejection have worked again, and have shown
	// a rate.
	MeansLimit bool
	// HasEnded says that this kind of rejection has ended by itself, as a limit or an outage does.
	HasEnded bool
	// MeansChance says that this kind of rejection, whether a refusal or not, has hit a URL that
	// works, through an exit that works at other times. Unlike RetryHelps, it does not follow from
	// a retry that has only left a banned exit.
	MeansChance bool
	// MeansBadURL says that a URL kept getting this kind of rejection through exits that work.
	MeansBadURL bool
	// RetryHelps says that a request which was refused in this way has succeeded later through any exit
	// of the same group. Unlike MeansChance, it is only for refusals, and the first exit may have been
	// banned. It shows only that this kind of rejection does not always mean a forbidden or missing URL.
	RetryHelps bool
	// BansByAddress says that an exit which had worked was banned for this kind of rejection.
	BansByAddress bool
}

// Request is what the client and its Site ask for.
type Request struct {
	// BestEffort says that the request must cause neither a control request nor a ban.
	BestEffort bool
	// NoControls says that the Site allows only one try.
	NoControls bool
	// NoLearning says that the Site has turned learning off.
	NoLearning bool
	// NeedsProof says that the request is sent again only if the exit is shown to have caused the
	// rejection.
	NeedsProof bool
	// Corroborated says that other hosts of the same hosting platform, which share one limit, have
	// rejected the exit too.
	Corroborated bool
	// OldCookies says that the request's cookies may belong to another address.
	OldCookies bool
	// KeepsExit says that the request should stay on one exit, because it has a session or is tied
	// to the exit of an earlier request, as after a login or a redirect.
	KeepsExit bool
	// LacksControl says that requests like this one, such as POSTs, cannot be repeated as control
	// requests to test an exit.
	LacksControl bool
	// IsLast says that the request will not be sent again.
	IsLast bool
	// IsPaced says that the try was sent at a rate that has been learned for its site or scope.
	IsPaced bool
	// Guesses is how many of the request's rejections may be judged without a control request.
	Guesses int
}

// EarlierTries summarizes the earlier rejections of the same request.
type EarlierTries struct {
	// Count counts the earlier rejections.
	Count int
	// Doubts counts the request's earlier rejections that got no control request, and that their
	// exit is not known to have caused.
	Doubts int
	// LongEnds counts the rejections among Doubts that have paused their exit for model.LongEnd or
	// longer.
	LongEnds int
	// WasBlamed says that an exit which works has rejected the request.
	WasBlamed bool
	// SuspectURL says that the request got the same kind of rejection before, and that no exit is
	// known to have caused that. The URL is then a likelier cause than the exit.
	SuspectURL bool
	// MetSameExit says that the request's previous rejection belongs to this exit's present run of
	// rejections.
	MetSameExit bool
}

// URL is what the site has done with this URL, and with similar ones.
type URL struct {
	// IsSigned says that the URL has credentials of its own.
	IsSigned bool
	// FollowsDeadLink says that the URL is signed, and that a refused request has been given up since
	// the site's last page.
	FollowsDeadLink bool
	// RefusedInARow counts the requests that the site has refused since its last page.
	RefusedInARow int
	// LinkTests is what a signed link gets if its refusal stays unexplained.
	LinkTests LinkTests
	// WasGivenUp says that a client has just got this rejection for the same URL.
	WasGivenUp bool
	// RetriedInVain counts the URLs that were given up with this kind of rejection since a retry
	// last helped.
	RetriedInVain int
	// HeadIsUnsupported says that this is a HEAD, and that GET works where HEAD gets this kind of
	// rejection.
	HeadIsUnsupported bool
	// HeadIsUnproven says that this is a HEAD, and that no HEAD has worked so far.
	HeadIsUnproven bool
}

// Login is about the request's cookies and credentials.
type Login struct {
	// IsSent says that the request has cookies or credentials. Control requests never do.
	IsSent bool
	// IsLimited says that the login is known to be limited with this kind of rejection.
	IsLimited bool
	// IsStopped says that the login's requests are paused, apart from one at a time that tests
	// whether the limit has ended.
	IsStopped bool
}

// Exit describes the state of an exit at the site, and its recent rejections there.
type Exit struct {
	// IsWorking says that the exit's last try was served.
	IsWorking bool
	// IsSuspected says that the exit's last try was rejected, and that it still takes requests.
	IsSuspected bool
	// IsUntried says that the exit has had no try.
	IsUntried bool
	// IsBeingChecked says that the exit takes no request until a control request has tested it.
	IsBeingChecked bool
	// IsPaused says that the exit takes only the requests that test whether the site accepts it again.
	IsPaused bool

	// WasServed says that the exit has had any normal response since its last ban, even if only a
	// static file. It is weaker than HasWorked.
	WasServed bool
	// HasWorked says that the exit has had a response since its last ban that a banned address would not
	// get. Unlike WasServed, it ignores static files, unless the site is known to refuse those too.
	HasWorked bool
	// Rotating says that the exit is an ID of a rotating vendor, which costs nothing to replace.
	Rotating bool
	// IsOnTrial says that the exit's try tests whether the site still refuses its blocked group.
	IsOnTrial bool
	// GroupIsFailing says that the circuit breaker of its group is open.
	GroupIsFailing bool
	// HasManyPeers says that the exit's group, which is a proxy list or a pool, has many members.
	HasManyPeers bool
	// MayRest says that the exit may be set aside instead of being tested, because no ban would
	// replace it and it has probably not met a limit.
	MayRest bool

	// LastSign is the kind of the last rejection that has counted against the exit since its last normal
	// response, or zero. In Screen and Plan, the try in Rejection.Sign has not counted yet. A rejected
	// control request (Response.Got) changes LastSign only when its series of control requests ends by
	// blaming the exit. Tries that are rejected during such a series do not change it.
	LastSign site.Sign
	// IsConfirmed says that the exit was shown to be the cause of its rejections since its last
	// normal response.
	IsConfirmed bool
	// IsProven says that one of the exit's rejections since its last normal response was for a URL
	// that is known to work.
	IsProven bool
	// HadLongPause says that the exit's rejections since its last normal response have outlasted
	// all the short pauses.
	HadLongPause bool
	// Rests counts how often the exit was set aside because of its rejections since its last normal
	// response.
	Rests int
}

// Site is how the site has lately responded through all exits.
type Site struct {
	// HasServed says that any gateway has had a normal response.
	HasServed bool
	// ServesOthers says that another exit has just got a page.
	ServesOthers bool
	// EndWasConfirmed says that a control request has been told to wait for model.LongEnd or longer, or
	// that a request has tested whether a stated end is true. It holds for up to model.LongestPause.
	EndWasConfirmed bool
	// IsReleased says that the site is down, and that a user wants no request to wait for it.
	IsReleased bool
	// Rejections counts the rejected requests among the last model.RecentTries.
	Rejections int
	// FalseRejections counts the rejections, among the last model.RecentTries tries, whose URL has
	// turned out to work.
	FalseRejections int
}

// Frequency is how often a site rejects URLs that work. The more often, the less a few rejections
// prove.
type Frequency uint8

// The frequencies with which a site rejects working URLs, in ascending order.
const (
	Rarely Frequency = iota
	Sometimes
	Often
)

// frequency says how often the site has just rejected working URLs with a kind of rejection that
// has those facts.
func (s Site) frequency(known Facts) Frequency {
	someWorked := known.MeansChance || known.MeansLimit

	// A limit that has just begun shows before any rejected URL has had the time to succeed.
	urls := s.Rejections
	if known.MeansBadURL {
		urls /= 2
	}

	switch {
	case someWorked && max(urls, s.FalseRejections) >= model.FrequentAtExit:
		return Often
	case urls >= model.Several, someWorked && s.FalseRejections >= 2, someWorked && !known.MeansBadURL:
		return Sometimes
	}
	return Rarely
}

func (v Rejection) isFrequent() bool { return v.Site.frequency(v.Known) != Rarely }

func (v Rejection) saysLimit() bool { return v.Sign.Outcome == site.Limited }

// urlsToDoubtRetries is how many URLs must be given up with one kind of rejection, without a retry
// having helped, before further URLs get fewer tries.
const urlsToDoubtRetries = 3

// retriesAreInVain reports whether this kind of rejection has lately meant a bad URL, and nothing else.
func (v Rejection) retriesAreInVain() bool {
	hasOtherMeaning := v.Known.MeansChance || v.Known.MeansLimit || v.Login.IsLimited
	if hasOtherMeaning || v.Sign.HasRetryAfter || !v.Known.MeansBadURL {
		return false
	}
	// A limit that has just begun shows in the number of rejections, before any retry could succeed.
	return v.URL.RetriedInVain >= urlsToDoubtRetries && v.Site.Rejections < model.FrequentAtSite
}
