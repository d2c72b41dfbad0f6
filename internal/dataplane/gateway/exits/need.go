package exits

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
)

// Need is what the earlier tries of a request mean for its next one. Package retry keeps that history,
// and this package only reads it. The zero value is the Need of a first try that does not wait.
type Need struct {
	Wait Wait
	// TunnelTest asks for another proxy than the session's, to see whether the site is up.
	TunnelTest bool
	// Responded says that the site has responded to an earlier try.
	Responded bool
	// LastResort ignores the standing of exits. Nothing is concluded if such a try is blocked.
	LastResort bool

	Tiers      Tiers
	Exclusions Exclusions
	Doubts     Doubts
	// Rejections show something about the site once the request has succeeded.
	Rejections []*blocks.RejectedTry

	// Misrouted is the last try whose address family may have kept it from the site, or nil.
	Misrouted *Try
	// Leaving is the last failed try of the session, or nil. Successor is nil unless another proxy
	// has reached the site since, in a tunnel test.
	Leaving   *Try
	Successor *Try
	// Returns asks for Query.LastExit, if that exit still works.
	Returns bool
	// Escapes asks for a new ID, as in evidence.Renewal. RejectedNew is the last try that the site
	// has rejected on a new ID, or nil.
	Escapes     bool
	RejectedNew *Try
	// Limit delays the next try through a vendor that has turned the request away.
	Limit EarlierLimit
}

// Wait says whether a request waits for an exit. Each value allows more than those before it.
type Wait uint8

// The ways to wait.
const (
	// NoWait takes only an exit that is free.
	NoWait Wait = iota
	// WaitIfUntried waits if some proxy has not failed the request.
	WaitIfUntried
	WaitForAny
)

// Tiers says which tiers a request may use.
type Tiers struct {
	// Floor is the lowest tier.
	Floor policy.Tier
	// Dearer has the tiers that a control request, a second try or a returning session must not use.
	Dearer policy.Tiers
	// Extra has the tiers that get one try although a lower tier has found the URL forbidden.
	Extra policy.Tiers
}

// Allowed returns the tiers that the request has neither left behind nor ruled out.
func (t Tiers) Allowed() policy.Tiers { return policy.AllTiers &^ policy.Below(t.Floor) &^ t.Dearer }

// Exclusions has the exits that the next try must not use.
type Exclusions struct {
	// Failed has the tries whose proxies have failed the request, or that its session has left.
	Failed []Failure
	// Passed has the tries whose proxies have refused the request, although the URL may have been the
	// cause. PassedIDs has such tries through rotating proxies, which exclude only their own ID.
	Passed    []*Try
	PassedIDs []*Try
	// Unproven has the rejected tries that had no control. It excludes nothing, but those exits may
	// still turn out to be the cause.
	Unproven []*Try
}

// Failure excludes the proxy of a try.
type Failure struct {
	Try   *Try
	Until Lapse
	// Final says that the proxy will never take the request, so it stays excluded when the others
	// get another try.
	Final bool
}

// Lapse says when a Failure stops counting. That can happen while the request waits.
type Lapse uint8

// The lapses.
const (
	NeverLapses Lapse = iota
	// SiteWorks is for a proxy that could not reach a site which had never worked. The site was
	// probably down.
	SiteWorks
	// ExitIsServed is for an exit that a new session has left. It may be the only exit of its tier
	// that works, and a session that moves up pays for all of its pages.
	ExitIsServed
)

// Doubts has the failed tries that count against their proxies once a later try shows that the site
// works.
type Doubts struct {
	// Suspects could not reach the site, and Untrusted have shown a bad certificate.
	Suspects  []*Try
	Untrusted []*Try
	Setbacks  []Setback
}

// Setback is a try that has failed or was overtaken. Further tries prefer other proxies.
type Setback struct {
	Try  *Try
	Step quality.Step
	// Ordinary says that the failure has not stood out from what such proxies usually do.
	Ordinary bool
}
