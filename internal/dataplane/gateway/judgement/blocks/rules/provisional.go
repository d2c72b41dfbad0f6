package rules

import "github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"

// Unchecked is the input of the table Provisional. It describes a rejection that gets no control
// request, after the action of Plan has been applied to the exit.
type Unchecked struct {
	Action Action
	Exit   Exit
	Site   Site
	// BeganPause says that this rejection has paused an exit that was in use.
	BeganPause bool
}

// Presumption is the result of the table Provisional: the ruling on a rejection that gets no
// control request.
type Presumption struct {
	Ruling
	// Finding is what the operator is told, if anything.
	Finding gatewayapi.Conclusion
}

// Provisional gives the verdict on a rejection that waits for no control request.
var Provisional = newTable("Provisional", []Rule[Unchecked, Presumption]{
	{
		// The login's rate limit explains the rejection. Amend/login-is-stopped takes over if the
		// login is stopped.
		Name: "login-is-limited",
		When: func(v Unchecked) bool { return v.Action == BlameLogin },
		Then: Presumption{Ruling: Ruling{Verdict: ProbablyOccasional, BlamesRequest: true}},
	},
	{
		// The exit rests until the request's next try has shown whether the exit or the URL has
		// caused the rejection.
		Name: "next-exit-will-tell",
		When: func(v Unchecked) bool { return v.Action == TryOtherExit },
		Then: Presumption{Ruling: Ruling{Verdict: ProbablyOccasional, MovedOn: true}},
	},
	{
		// No control request will ever follow at a site that has served no page, so the try counts
		// at once.
		Name: "site-has-never-served",
		When: func(v Unchecked) bool { return v.Exit.IsSuspected && !v.Site.HasServed },
		Then: Presumption{Ruling: Ruling{Verdict: Occasional}},
	},
	{
		// The exit's next response will show whether this was chance.
		Name: "exit-stays-in-use",
		When: func(v Unchecked) bool { return v.Exit.IsSuspected },
		Then: Presumption{Ruling: Ruling{Verdict: ProbablyOccasional}, Finding: gatewayapi.Errs},
	},
	{
		// This request is the only evidence against the exit, so its URL stays in doubt.
		Name: "request-has-paused-exit",
		When: func(v Unchecked) bool { return v.BeganPause && !v.Exit.GroupIsFailing },
		Then: Presumption{Ruling: Ruling{Verdict: PausedOnSuspicion}},
	},
	{
		// The exit is paused, and other requests have been rejected through it or its group too.
		Name: "exit-is-paused",
		When: func(v Unchecked) bool { return v.Exit.IsPaused },
		Then: Presumption{Ruling: Ruling{Verdict: Paused}},
	},
	{
		// The try was under way when its exit was banned or quarantined, or its group blocked.
		Name: "exit-is-out-of-use",
		Then: Presumption{Ruling: Ruling{Verdict: ExitRefused}},
	},
})
