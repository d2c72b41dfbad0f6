package rules

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Arrival is the input of the table Intake. It describes a rejection that has just arrived.
type Arrival struct {
	// ExitIsGone says that the exit was banned, dropped or replaced while the try was under way.
	ExitIsGone bool
	// ForbiddenInLowerTier says that a lower tier has already found the URL forbidden.
	ForbiddenInLowerTier bool
	// RefusedAsNewGroup says that the try was refused, and that its group has never been served.
	RefusedAsNewGroup bool
}

// Dismissal is the result of the table Intake: the ruling on a rejection that is no evidence about
// the site.
type Dismissal struct {
	Ruling
	// DropsID says that a vendor's ID is not used again.
	DropsID bool
}

// Intake picks the rejections that are no evidence about the site. Any other goes on to Screen.
var Intake = newTable("Intake", []Rule[Arrival, Dismissal]{
	{
		// The exit was banned, dropped or replaced during the try. The rejection has thus been dealt
		// with already, and must not count against a successor.
		Name: "exit-is-gone",
		When: func(v Arrival) bool { return v.ExitIsGone },
		Then: Dismissal{Ruling: Ruling{Verdict: ExitRefused}},
	},
	{
		// A forbidden URL must not block a higher tier that has had no other request.
		Name: "forbidden-in-lower-tier",
		When: func(v Arrival) bool { return v.ForbiddenInLowerTier && v.RefusedAsNewGroup },
		Then: Dismissal{Ruling: Ruling{Verdict: Unknown, ExitNotCleared: true}, DropsID: true},
	},
})

// Screening is the result of the table Screen: the ruling on a rejection that leaves its exit's
// phase (such as working or paused) as it is.
type Screening struct {
	Ruling
	// AtFaceValue says that the response is believed as it is: an end that it states binds its exit.
	AtFaceValue bool
	// Finding is the conclusion about the site that is reported to the operator, if any.
	Finding gatewayapi.Conclusion
}

// Screen picks the rejections that are decided without changing the exit's phase, such as working
// or paused. Any other goes on to Plan.
var Screen = newTable("Screen", []Rule[Rejection, Screening]{
	{
		// Link checkers send a HEAD before each GET, and some sites reject every HEAD.
		Name: "head-is-unsupported",
		When: func(v Rejection) bool { return v.URL.HeadIsUnsupported },
		Then: Screening{Ruling: Ruling{Verdict: Occasional, Final: true}},
	},
	{
		// Without learning, only the site's own word holds an exit back.
		Name: "stated-end-without-learning",
		When: func(v Rejection) bool { return v.Request.NoLearning && v.RetryAfter > 0 },
		Then: Screening{Ruling: Ruling{Verdict: Paused}, AtFaceValue: true, Finding: gatewayapi.Limits},
	},
	{
		// Without learning, any other rejection is taken for chance.
		Name: "no-learning",
		When: func(v Rejection) bool { return v.Request.NoLearning },
		Then: Screening{Ruling: Ruling{Verdict: Occasional}, AtFaceValue: true, Finding: gatewayapi.Errs},
	},
	{
		// The client repeats a URL that was just given up. Its retries and the gateway's would
		// multiply, and the URL would pause one exit after the other. A stated end still binds,
		// and a refusal has its own small number of tries.
		Name: "client-repeats-bad-url",
		When: func(v Rejection) bool {
			isError := v.Sign.Outcome == site.Failed || v.saysLimit()
			return isError && !v.Sign.HasRetryAfter && v.Exit.WasServed && v.Known.MeansBadURL && v.URL.WasGivenUp
		},
		Then: Screening{Ruling: Ruling{Verdict: Occasional, BlamesRequest: true, Final: true}},
	},
})
