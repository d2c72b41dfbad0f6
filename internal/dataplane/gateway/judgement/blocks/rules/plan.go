package rules

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

// Action is how a rejection is treated until more is known.
//
// An action changes the exit only if the try says something new about it. If control requests are
// testing the exit already, the request waits for their result. If the exit is held back, the tries
// that were sent before the end of its pause leave it as it is.
type Action uint8

// The actions that the tables Plan, Escalate and Recheck can choose for the exit of a rejected try.
const (
	// SendControl asks with a control request whether the exit has caused the rejection.
	SendControl Action = iota
	// InsistOnControl sends a control request even while the exit is paused.
	InsistOnControl
	// KeepInUse takes the rejection for chance.
	KeepInUse
	// TryOtherExit leaves it to the request's next exit to show whether the exit or the URL has
	// caused the rejection.
	TryOtherExit
	// Pause pauses the exit on suspicion.
	Pause
	// PauseWithoutControl pauses the exit on suspicion, and keeps Escalate from sending a control
	// request.
	PauseWithoutControl
	// BlameLogin takes the rate limit on the request's login for the cause, and leaves the exit as
	// it is.
	BlameLogin
	// BlameExit takes the exit for the cause of the rejection without a control request, so that
	// Ban and HoldBack decide about it.
	BlameExit
)

// Plan chooses the cheapest action that is safe. Control requests use up a tight limit, and many
// are rejected themselves.
var Plan = newTable("Plan", []Rule[Rejection, Action]{
	{
		// The login's limit explains the rejection. While the login is stopped, every fourth try
		// still gets a control request.
		Name: "login-is-limited",
		When: func(v Rejection) bool {
			exitWorks := v.Exit.WasServed && (v.Exit.IsWorking || v.Exit.IsUntried)
			testsLogin := v.Login.IsStopped && !v.isFourthTry()
			mayGuess := v.Earlier.Doubts < v.Request.Guesses || testsLogin
			return v.mayBeLogin() && v.Login.IsLimited && exitWorks && mayGuess
		},
		Then: BlameLogin,
	},
	{
		// The request must cause no control request, but a limit still binds its exit.
		Name: "control-not-allowed",
		When: func(v Rejection) bool { return v.Request.BestEffort || v.Request.NoControls && v.Sign.HasRetryAfter },
		Then: PauseWithoutControl,
	},
	{
		// Other hosts of the same hosting platform have rejected the exit too, which shows as well
		// as a control request would that the exit has caused the rejection.
		Name: "platform-rejects-exit",
		When: func(v Rejection) bool { return v.Request.Corroborated },
		Then: PauseWithoutControl,
	},
	{
		// No page is known that a control request could fetch to test the exit. A pause would make
		// each URL of a dead host use up its whole wait.
		Name: "host-may-be-dead",
		When: func(v Rejection) bool {
			isBroken := v.Sign.Outcome == site.Failed && !v.Sign.HasRetryAfter
			return !v.Site.HasServed && (isBroken || v.Sign.Outcome == site.Unreachable)
		},
		Then: KeepInUse,
	},
	{
		// Without a control request, the request would be given up although its exit may be the
		// cause of the rejection.
		Name: "retry-needs-proof",
		When: func(v Rejection) bool { return v.Request.NeedsProof && !v.Exit.IsProven },
		Then: InsistOnControl,
	},
	{
		// In a long proxy list, the next exit's response shows as well as a control request whether
		// the URL works. Meanwhile this exit rests: it is used only if no other is available.
		Name: "long-list-has-other-exits",
		When: func(v Rejection) bool { return v.exitCanRest() && v.mayMoveOn() && !v.mayNotBeExit() },
		Then: TryOtherExit,
	},
	{
		// The exit would be banned, dropped or quarantined without a pause, so no later request
		// through it could correct a mistake.
		Name: "exit-is-at-stake",
		When: Rejection.losesExitAtOnce,
		Then: SendControl,
	},
	{
		// The request's cookies may belong to another address, so it gets no further try unless a
		// control request shows that the exit has caused the rejection.
		Name: "cookies-may-be-old",
		When: func(v Rejection) bool { return v.Request.OldCookies },
		Then: SendControl,
	},
	{
		// A control request has just been told a long Retry-After too, so another one would add nothing.
		Name: "long-end-was-confirmed",
		When: func(v Rejection) bool {
			return v.saysLimit() && v.RetryAfter >= model.LongEnd && v.Site.EndWasConfirmed && !v.mayBeLogin()
		},
		Then: Pause,
	},

	// The next five rules take every rejection through a paused exit. If each client holds a URL
	// that never works, only a control request can show that such an exit works.
	{
		// The request that tests a paused exit has got another kind of rejection, so the original
		// cause of the pause may be over.
		Name: "test-gets-new-sign",
		When: func(v Rejection) bool {
			isNew := v.Sign.Outcome != v.Exit.LastSign.Outcome || v.Sign.Name != v.Exit.LastSign.Name
			return v.Exit.IsPaused && isNew
		},
		Then: SendControl,
	},
	{
		// The same request keeps failing when it tests whether paused exits work again. A control
		// request must judge its URL before it pauses further exits.
		Name: "test-url-keeps-failing",
		When: func(v Rejection) bool {
			failsAgain := v.Earlier.SuspectURL && v.Earlier.Doubts > 1
			return v.Exit.IsPaused && (v.keepsGettingEnds() || failsAgain)
		},
		Then: SendControl,
	},
	{
		// The request that tests a paused exit has got a Retry-After, so the site has asked to be
		// left alone.
		Name: "test-is-told-end",
		When: func(v Rejection) bool { return v.Exit.IsPaused && v.Sign.HasRetryAfter },
		Then: Pause,
	},
	{
		// A bad URL would keep the exit paused. The request of a session tests it again and again.
		Name: "test-url-may-be-bad",
		When: func(v Rejection) bool {
			keepsTesting := v.Exit.HadLongPause && v.Earlier.MetSameExit
			mayBeBad := v.Exit.WasServed && (v.Known.MeansBadURL || keepsTesting)
			return v.Exit.IsPaused && (v.Earlier.SuspectURL || mayBeBad)
		},
		Then: SendControl,
	},
	{
		// The request that tests a paused exit was rejected, so the cause of the pause is still there.
		Name: "test-fails",
		When: func(v Rejection) bool { return v.Exit.IsPaused },
		Then: Pause,
	},

	{
		// The request has had all the rejections that may go without a control request. A control
		// request must show whether its URL is the cause before it is given up.
		Name: "no-guess-left",
		When: Rejection.hasNoGuessLeft,
		Then: SendControl,
	},
	{
		// A URL that always gets a stated end would pause each exit that it tries.
		Name: "url-keeps-getting-ends",
		When: func(v Rejection) bool { return !v.Known.MeansLimit && v.keepsGettingEnds() },
		Then: SendControl,
	},
	{
		// A vendor has a new ID for each try, so the IDs would get the blame for ever.
		Name: "url-fails-on-new-ids",
		When: func(v Rejection) bool {
			keepsFailing := v.Earlier.WasBlamed || v.Earlier.Count%3 == 2
			return v.Exit.Rotating && !v.Exit.WasServed && keepsFailing
		},
		Then: SendControl,
	},
	{
		// Retries have not helped other URLs, so the tries end once one control request shows that
		// the exit works.
		Name: "bad-url-fails-again",
		When: func(v Rejection) bool { return v.retriesAreInVain() && v.Earlier.SuspectURL },
		Then: SendControl,
	},
	{
		// This kind of rejection has lately meant only bad URLs. The exit stays in use, and the
		// request's second try gets a control request by the rule "bad-url-fails-again".
		Name: "sign-of-bad-urls",
		When: func(v Rejection) bool { return v.retriesAreInVain() && v.oftenPasses() && v.Exit.IsWorking },
		Then: KeepInUse,
	},
	{
		// Only a control request, which has no login, tells a limit on the login from one on the exit.
		Name: "login-is-often-rejected",
		When: func(v Rejection) bool { return v.mayBeLogin() && v.Exit.WasServed && v.isFrequent() },
		Then: SendControl,
	},
	{
		// The URL is the likelier cause, so it must not pause an exit that works.
		Name: "url-was-rejected-before",
		When: func(v Rejection) bool {
			return v.Earlier.SuspectURL && !v.Sign.HasRetryAfter && v.Exit.WasServed && v.oftenPasses()
		},
		Then: KeepInUse,
	},
	{
		// A control request would most likely meet the limit too.
		Name: "limit",
		When: func(v Rejection) bool { return v.Known.MeansLimit || v.saysLimit() && !v.Login.IsSent },
		Then: Pause,
	},
	{
		// A control request would most likely fail like the other exits of the group.
		Name: "group-is-failing",
		When: func(v Rejection) bool { return v.Exit.GroupIsFailing },
		Then: Pause,
	},
	{
		// The next request through the exit shows as well as a control request whether the exit works.
		Name: "first-error",
		When: func(v Rejection) bool { return model.TraitsOf(v.Sign).OftenChance && !v.Exit.IsSuspected },
		Then: KeepInUse,
	},
	{
		// No earlier rule explains the rejection, which is a refusal, a second error in a row, or a
		// 429 for a request with a login.
		Name: "cause-is-open",
		Then: SendControl,
	},
})

const (
	// restsWithoutControl is how often a refused exit is set aside without a control request. Its
	// next refusal gets one, so that a lasting refusal ends in a ban.
	restsWithoutControl = 2
	// movesWithoutControl is how many exits a refused request may leave before a control request
	// shows whether its URL is the cause.
	movesWithoutControl = 3
)

func (v Rejection) mayBeLogin() bool { return v.Login.IsSent && !v.Known.MeansLimit }

// oftenPasses reports whether such a rejection is usually over by the next try.
func (v Rejection) oftenPasses() bool {
	return v.Known.MeansLimit || v.saysLimit() || model.TraitsOf(v.Sign).OftenChance
}

// isFourthTry picks the tries that get a control request although the cause of their rejection
// seems to be known.
func (v Rejection) isFourthTry() bool { return v.Earlier.Count%4 == 3 }

func (v Rejection) keepsGettingEnds() bool {
	return v.Sign.HasRetryAfter && (v.Earlier.WasBlamed || v.isFourthTry())
}

// hasNoGuessLeft reports whether too many rejections of the request have been judged without a
// control request. A single one is enough if it has paused an exit for long, and the site now asks
// for a long wait again.
func (v Rejection) hasNoGuessLeft() bool {
	repeatsLongEnd := v.Earlier.LongEnds > 0 && v.RetryAfter >= model.LongEnd
	return v.Earlier.Doubts >= v.Request.Guesses || repeatsLongEnd
}

func (v Rejection) losesExitAtOnce() bool {
	if v.Sign.Final || v.Exit.IsOnTrial {
		return true
	}
	if v.Known.MeansLimit {
		return false
	}

	knownBan := model.TraitsOf(v.Sign).MostlyBans && v.Known.BansByAddress
	refusedID := v.Exit.Rotating && v.Sign.Outcome == site.Refused
	return knownBan || refusedID
}

// exitCanRest reports whether the crawl can do without the exit for a while.
func (v Rejection) exitCanRest() bool {
	x := v.Exit
	isInUse := (x.IsUntried || x.IsWorking || x.IsSuspected) && !x.IsOnTrial
	isSpare := x.HasManyPeers && v.Site.ServesOthers
	return isInUse && isSpare && x.MayRest && x.Rests < restsWithoutControl && !v.Sign.Final
}

// mayMoveOn reports whether the request can take another exit without a verdict.
func (v Rejection) mayMoveOn() bool {
	isBound := v.Request.KeepsExit || v.Request.IsLast || v.Request.OldCookies
	return !isBound && !v.hasNoGuessLeft() && v.Earlier.Count < movesWithoutControl
}

// mayNotBeExit reports whether a limit, chance or a forbidden URL is suspected. The request would
// then make one working exit after the other rest.
func (v Rejection) mayNotBeExit() bool {
	mayBeURL := v.Exit.WasServed && (v.Earlier.SuspectURL || v.Known.MeansBadURL)
	return mayBeURL || v.Known.HasEnded || v.Known.MeansChance
}
