package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

const (
	// maxForbidden is through how many exits a URL is tried although their controls are normal. The second try gets past a random 403.
	maxForbidden = 2
	// triesPerTier is after how many blocked tries that have refused no exit a request moves up, if there is a higher tier.
	triesPerTier = 2
	// limitsBeforeBackoff is from which of its rate limits on a request waits twice as long each time, whatever the site asks for.
	limitsBeforeBackoff = 4
)

// Request decides whether one request that may be repeated is tried again.
type Request struct {
	// MaxTries is that of the Site of the last try.
	MaxTries int
	// Session says that the request must not change its exit while that works, and Strict that it must never.
	Session, Strict bool
	// Deadline is when the request's wait ends.
	Deadline time.Time

	// spent counts the tries that count against MaxTries, and the others the verdicts and rate limits.
	spent, forbidden, limited int
	// inTier counts the verdicts that have refused no exit since the request last moved up. forbiddenIn is the tier of the first Forbidden.
	inTier      int
	forbiddenIn policy.Tier
}

// Rank says where a try stands among the tiers.
type Rank struct {
	Tier policy.Tier
	// HasDearer says that a higher tier has an exit for the request. Unpromising is Site.Unpromising for the group of the try.
	HasDearer, Unpromising bool
}

// Step is what a request does after a blocked response.
type Step uint8

const (
	// Deliver gives the client that response.
	Deliver Step = iota
	// TryAnother tries an exit that the request has not used, if one is free.
	TryAnother
	// AwaitExit tries any usable exit, and waits for one until the deadline.
	AwaitExit
	// MoveUp is TryAnother in a higher tier.
	MoveUp
)

// MayRetry reports whether any verdict could lead to another try.
func (r *Request) MayRetry() bool { return r.MaxTries > 1 && !r.Strict }

// Spend counts a try, and reports whether another may follow.
func (r *Request) Spend() bool {
	r.spent++
	return r.spent < r.MaxTries
}

// Exceeds reports whether the URL was found to be forbidden in a lower tier than that. It gets one try there, because it costs more.
func (r *Request) Exceeds(tier policy.Tier) bool { return r.forbidden > 0 && tier > r.forbiddenIn }

// After decides what follows the verdict about a blocked response.
func (r *Request) After(v Verdict, rank Rank, now time.Time) Step {
	extra := r.Exceeds(rank.Tier)
	if v == Forbidden && r.forbidden == 0 {
		r.forbiddenIn = rank.Tier
	}
	if v == Forbidden {
		r.forbidden++
	}
	if v != Refused {
		r.inTier++
	}
	switch {
	case !r.MayRetry():
	case v == Refused:
		// A refused exit says nothing about the URL, so the try is free for as long as the request may wait.
		if now.Before(r.Deadline) || r.Spend() {
			return AwaitExit
		}
	case !r.Spend() || r.Session || extra:
	case rank.HasDearer && (rank.Unpromising || r.inTier >= triesPerTier || r.spent+1 == r.MaxTries):
		r.inTier = 0
		return MoveUp
	case r.forbidden < maxForbidden:
		return TryAnother
	}
	return Deliver
}

// AfterLimit decides what follows a rate limit that has paused the exit for that long. After every second one, the request itself waits
// for the pause, because the limit may not be per address. It returns when the next try may begin.
func (r *Request) AfterLimit(pause time.Duration, rank Rank, now time.Time) (Step, time.Time) {
	r.limited++
	resume := now
	if r.Session || r.limited%2 == 0 {
		resume = now.Add(pause)
	}
	if r.limited >= limitsBeforeBackoff { // the site may repeat the same short Retry-After for ever
		resume = policy.Later(resume, now.Add(pauseAfter(0, r.limited-limitsBeforeBackoff)))
	}
	switch late := resume.After(now) && resume.After(r.Deadline); {
	case r.MaxTries == 1, late && !rank.HasDearer:
		return Deliver, now
	case late:
		return MoveUp, now
	}
	return AwaitExit, resume
}
