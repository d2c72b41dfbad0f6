package rules

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"

// Waiter is the input of the table PerRequest. It describes a request that has waited for a check,
// after the Conclusion has been applied to the exit.
type Waiter struct {
	Conclusion
	// Sign is how the site has rejected this request.
	Sign site.Sign
	// Known is what has been learned about the kind of rejection in Sign.
	Known Facts
	// Checked is the kind of rejection that the control requests were about if they have cleared
	// the exit, or the kind that they have shown the exit to cause.
	Checked site.Sign
	// KnownOfChecked is what has been learned about the kind of rejection in Checked.
	KnownOfChecked Facts
	Exit           Exit
	// BeganPause says that the result of the control requests has paused the exit.
	BeganPause bool
}

// PerRequest gives the verdict on each request that has waited for a check. If no rule matches, the
// request gets the ruling of AfterControl.
var PerRequest = newTable("PerRequest", []Rule[Waiter, Ruling]{
	{
		// The request got past the limit, which only its control request has met.
		Name: "only-control-met-limit",
		When: func(v Waiter) bool {
			isLimit := v.Checked.Outcome == site.Limited || v.KnownOfChecked.MeansLimit
			return v.Cause.IsExit() && isLimit && v.Sign.Name != v.Checked.Name && !v.Known.MeansLimit
		},
		Then: Ruling{Verdict: Occasional, BlamesRequest: true},
	},
	{
		// The exit is blamed, and not the URL, so it is paused. That can be a limit, a ban or an outage.
		Name: "exit-is-paused",
		When: func(v Waiter) bool { return v.Cause.IsExit() && v.Exit.IsPaused },
		Then: Ruling{Verdict: Paused},
	},
	{
		// The exit is the cause of the rejection, and is now banned, dropped or quarantined.
		Name: "exit-is-out-of-use",
		When: func(v Waiter) bool { return v.Cause.IsExit() },
		Then: Ruling{Verdict: ExitRefused},
	},
	{
		// No control request could show what has caused the rejection, but the exit was paused
		// because it was told to slow down, or had been confirmed as the cause before.
		Name: "exit-is-paused-anyway",
		When: func(v Waiter) bool { return v.BeganPause },
		Then: Ruling{Verdict: Paused},
	},
	{
		// The control requests have shown only that the first request's kind of rejection means a
		// forbidden URL.
		Name: "other-sign-than-checked",
		When: func(v Waiter) bool { return v.Cause == NotTheExit && v.Verdict == Forbidden && v.Sign != v.Checked },
		Then: Ruling{Verdict: Occasional, BlamesRequest: true},
	},
})

// Blamed is the input of the table Amend. It describes a rejection for which the request is blamed,
// after the rejection has counted against its login.
type Blamed struct {
	Rejection
	Ruling Ruling
	// StopsLogin says that the login is stopped because of such rejections.
	StopsLogin bool
}

// Amendment is the result of the table Amend: the verdict that replaces that of an earlier table.
type Amendment struct {
	Verdict Verdict
	// OnLogin says that the request's login is the cause of the rejection, so that the other fields
	// of the earlier ruling no longer hold.
	OnLogin bool
}

// Of returns the amended ruling.
func (a Amendment) Of(r Ruling) Ruling {
	if a.OnLogin {
		r = Ruling{BlamesRequest: true, OnLogin: true}
	}
	r.Verdict = a.Verdict
	return r
}

// Amend follows each ruling of Provisional, AfterControl or PerRequest that blames a request, unless
// its cookies may be old. If no rule matches, the ruling stands.
var Amend = newTable("Amend", []Rule[Blamed, Amendment]{
	{
		// Several URLs with the same credentials were rejected through exits that work.
		Name: "login-is-stopped",
		When: func(v Blamed) bool { return v.StopsLogin },
		Then: Amendment{Verdict: Paused, OnLogin: true},
	},
	{
		// A URL that seems forbidden may only have met a limit. Its control request may have got
		// past that limit, or no control request may have shown the cause, as when the verdict
		// rests on an earlier refusal of the URL (AfterControl/only-old-urls-are-refused).
		Name: "may-have-met-limit",
		When: func(v Blamed) bool {
			looksLikeLimit := (v.Sign.HasRetryAfter || v.isFrequent()) && !v.Known.MeansBadURL
			rulingIsFirm := !v.Ruling.ExitNotCleared && !v.Request.LacksControl
			isPlausible := rulingIsFirm || v.Sign.HasRetryAfter || v.Known.MeansLimit || v.Login.IsSent
			return v.Ruling.Verdict == Forbidden && looksLikeLimit && isPlausible
		},
		Then: Amendment{Verdict: Occasional},
	},
})
