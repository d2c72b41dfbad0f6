package exits

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// Need is what package retry asks of the exit for a request's next try, such as the exits to exclude
// and whether to wait. The zero value is the Need of a first try that does not wait.
type Need struct {
	Wait Wait
	// TunnelTest asks for a tunnel through a proxy other than the session's, to see whether the
	// site is up.
	TunnelTest bool
	// Responded says that the site has responded to an earlier try, so this try does not wait for
	// an exit of last resort. It is also set for a try that runs in parallel with another one.
	Responded bool
	// LastResort lets the try use an exit even if that exit is paused or blocked for the site.
	// Nothing is concluded if such a try is blocked.
	LastResort bool
	// Returns asks that the next try use Query.LastExit, if that exit still works.
	Returns bool

	Tiers      Tiers
	Exclusions Exclusions
}

// Wait says whether a request waits for an exit. Each value allows more waiting than the values
// before it.
type Wait uint8

// The values of Wait, from never waiting for an exit to always waiting.
const (
	// NoWait takes only an exit that is free.
	NoWait Wait = iota
	// WaitIfUntried waits if some proxy has not failed the request.
	WaitIfUntried
	WaitForAny
)

// Tiers says which tiers a request may use.
type Tiers struct {
	// Floor is the lowest tier that the request may use.
	Floor policy.Tier
	// Dearer has the more expensive tiers that the request must not use, as for a control
	// request, for a second try in parallel, and for a session that returns to a cheaper tier.
	Dearer policy.Tiers
	// Extra has the higher tiers in which the request gets one try, although the site has forbidden
	// its URL through a lower tier.
	Extra policy.Tiers
}

// Allowed returns the tiers that the request may still use: those from Floor upwards that are not
// in Dearer.
func (t Tiers) Allowed() policy.Tiers { return policy.AllTiers &^ policy.Below(t.Floor) &^ t.Dearer }

// Exclusions has the exits that the next try must not use.
type Exclusions struct {
	// Failed has the tries whose proxies have failed the request, or that its session has left.
	Failed []Failure
	// Passed has the tries that the site has rejected, and whose proxies the request now skips,
	// although the URL may have been the cause.
	Passed []*Try
	// PassedIDs is like Passed for tries through rotating proxies. Each excludes only its own exit
	// ID, and not the whole proxy.
	PassedIDs []*Try
	// Unproven has the rejected tries for which no control request was possible. It excludes
	// nothing, but those exits may still turn out to have caused the rejections.
	Unproven []*Try
}

// Failure names a failed try, whose proxy the later tries of the request must not use.
type Failure struct {
	Try   *Try
	Until Lapse
}

// Lapse says when a failed proxy stops being excluded for a request (see Failure). That can happen
// while the request waits.
type Lapse uint8

// The conditions under which a Failure stops counting.
const (
	// Readmission ends the exclusion only when package retry gives the failed proxies another try.
	Readmission Lapse = iota
	// RequestEnds is for a proxy that will never take the request.
	RequestEnds
	// SiteWorks ends the exclusion once the site works. It is for a proxy that could not reach a
	// site which had never worked, and was probably down.
	SiteWorks
	// ExitIsServed ends the exclusion once the site has served the exit. It is for an exit that a
	// new session has left. That exit may be the only one of its tier that works, and a session
	// that moves to a higher tier pays for all of its pages.
	ExitIsServed
)
