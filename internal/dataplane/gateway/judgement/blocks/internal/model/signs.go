// Package model has the values that package blocks and its parts share. It has no state.
package model

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Traits are all the ways in which the kinds of rejection, such as statuses and challenges, differ.
type Traits struct {
	// LastingAfter is for how long an exit must have been rejected before it can be banned. It is 0
	// for a kind of rejection that never means a ban.
	LastingAfter time.Duration
	// TrialAfter is after how long one exit is replaced, to see whether a new address helps, if all
	// were rejected together.
	TrialAfter time.Duration
	// RareTrials allows a pool to replace only one exit in ten minutes as a trial of a new address,
	// whatever the site.
	RareTrials bool
	// MostlyBans says that this kind of rejection is more often a ban than a limit. An exit that
	// has never worked is then quarantined at once, and after one ban, further exits are banned
	// without waiting.
	MostlyBans bool
	// OftenChance says that one rejection is not worth a control request, because the next request
	// through the exit shows just as well whether the exit works.
	OftenChance bool
}

const (
	// BanAfter is how long an exit must have been refused or unable to reach the site before it can
	// be banned. It outlasts the usual blocks of ten seconds.
	BanAfter = 15 * time.Second
	// SlowBanAfter is how long an exit must have got rejections such as 429 or 503 before it can be
	// banned. It outlasts the usual limits per minute.
	SlowBanAfter = 90 * time.Second
	// outageTrialAfter gives a site the time to restart before an exit is bought to see whether a
	// new address helps.
	outageTrialAfter = 30 * time.Second
)

// TraitsOf returns the traits of a kind of rejection.
func TraitsOf(sign site.Sign) Traits {
	switch {
	case sign.Temporary: // The site or a Site's rule calls it a limit.
		return Traits{}
	case sign.Outcome == site.Refused:
		return Traits{LastingAfter: BanAfter, TrialAfter: BanAfter, MostlyBans: true}
	case sign.Outcome == site.Unreachable:
		return Traits{
			LastingAfter: BanAfter, TrialAfter: outageTrialAfter, RareTrials: true,
			MostlyBans: true, OftenChance: sign != site.Timeout,
		}
	case sign.Outcome == site.Limited:
		return Traits{LastingAfter: SlowBanAfter, TrialAfter: SlowBanAfter, RareTrials: true}
	case sign.Name == "503":
		return Traits{LastingAfter: SlowBanAfter, TrialAfter: SlowBanAfter, RareTrials: true, OftenChance: true}
	}
	return Traits{OftenChance: true} // An overloaded site fails at random.
}

// AnnouncesLimit reports whether the site has called the rejection a limit, and has stated its end.
func AnnouncesLimit(sign site.Sign) bool { return sign.Outcome == site.Limited && sign.HasRetryAfter }

// CannotConnect reports whether a try that has failed in that way has probably not got as far as
// the server.
func CannotConnect(sign site.Sign) bool { return sign == site.NoConnection || sign == site.Timeout }

// MayBeBan reports whether some sites ban an address with that kind of rejection.
func MayBeBan(sign site.Sign) bool { return TraitsOf(sign).LastingAfter > 0 }

// CanBeLimit is false for rejections such as 500 and 502, with which no server limits a client.
func CanBeLimit(sign site.Sign) bool { return sign.Temporary || MayBeBan(sign) }

// MayBeRateLimit reports whether servers show a limit on requests or connections by that kind of
// rejection. Unlike CanBeLimit, it leaves out challenges and firewalls.
func MayBeRateLimit(sign site.Sign) bool {
	return CanBeLimit(sign) && !sign.Final && !CannotConnect(sign)
}

// IsBareRefusal reports whether the site has refused a request without stating an end.
func IsBareRefusal(sign site.Sign) bool { return sign.Outcome == site.Refused && !sign.HasRetryAfter }

// IsPlain403 reports whether the site has refused a request as it would a forbidden URL or a dead link.
// Challenges, known block pages and the rules of a Site are about the client instead.
func IsPlain403(sign site.Sign) bool { return IsBareRefusal(sign) && sign.Name == "403" }

// LooksAlike reports whether a user would take two kinds of rejection for the same.
func LooksAlike(a, b site.Sign) bool {
	bothUnreachable := a.Outcome == site.Unreachable && b.Outcome == site.Unreachable
	return a.Name == b.Name || bothUnreachable
}
