package blocks

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/controls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/logins"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
)

// Callers need only this package for the values that its events and results have.
type (
	// Key names a site in a namespace.
	Key = model.Key
	// Exit describes a proxy, or one ID of a rotating vendor.
	Exit = model.Exit
	// Limit is what a site has been shown to accept.
	Limit = model.Limit
	// Audience says who may use the URL of a control request, which tests an exit.
	Audience = controls.Audience
	// Origin is what a control request takes from the request that causes it.
	Origin = controls.Origin
	// Control is a URL for a control request, which tests an exit by fetching a page that should work.
	Control = controls.Control
	// Turn says when a request may be sent if the site rate-limits its login.
	Turn = logins.Turn
	// Diagnosis is what a Rejection has turned out to mean.
	Diagnosis = rules.Diagnosis
	// Verdict says what has caused a Rejection.
	Verdict = rules.Verdict
)

// The verdicts, which package rules describes.
const (
	Undecided          = rules.Undecided
	ExitRefused        = rules.ExitRefused
	Paused             = rules.Paused
	PausedOnSuspicion  = rules.PausedOnSuspicion
	ProbablyOccasional = rules.ProbablyOccasional
	Forbidden          = rules.Forbidden
	Occasional         = rules.Occasional
	Unknown            = rules.Unknown
)

// Fetched is the Source of a Control that has worked for a client.
const Fetched = model.Fetched

// IsRobots reports whether path is that of robots.txt, which sites treat unlike their pages.
func IsRobots(path string) bool { return controls.IsRobots(path) }

// MayBeBan reports whether some sites ban an address with that kind of rejection.
func MayBeBan(sign site.Sign) bool { return model.MayBeBan(sign) }

// MayBeLimit reports whether servers show a limit on requests or connections by that kind of rejection.
func MayBeLimit(sign site.Sign) bool { return model.MayBeRateLimit(sign) }
