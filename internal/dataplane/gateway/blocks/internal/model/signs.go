// Package model has the values that package blocks and its parts share. It has no state.
package model

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Traits are all the ways in which the signs of a rejection differ.
type Traits struct {
	// LastingAfter is for how long an exit must have been rejected before it can be banned. It is 0
	// for a sign that never means a ban.
	LastingAfter time.Duration
	// TrialAfter is when one exit is replaced as a trial if all were rejected together.
	TrialAfter time.Duration
	// RareTrials allows a pool to replace only one exit as a trial in ten minutes, whatever the site.
	RareTrials bool
	// MostlyBans says that the sign is more often a ban than a limit. An exit that has never worked
	// is then quarantined at once, and after one ban, further exits are banned without waiting.
	MostlyBans bool
	// OftenChance says that one rejection is not worth a control request, because the next request
	// through the exit shows as much.
	OftenChance bool
}

const (
	// BanAfter is how long an exit must have been refused or unable to reach the site before it can
	// be banned. It outlasts the usual blocks of ten seconds.
	BanAfter = 15 * time.Second
	// SlowBanAfter is how long an exit must have got signs such as 429 or 503 before it can be
	// banned. It outlasts the usual limits per minute.
	SlowBanAfter = 90 * time.Second
	// outageTrialAfter gives a site the time to restart before an exit is bought as a trial.
	outageTrialAfter = 30 * time.Second
)

// TraitsOf returns the traits of sign.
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

// CannotConnect reports whether a try with that sign has probably not got as far as the server.
func CannotConnect(sign site.Sign) bool { return sign == site.NoConnection || sign == site.Timeout }

// MayBeBan reports whether some sites ban an address with that sign.
func MayBeBan(sign site.Sign) bool { return TraitsOf(sign).LastingAfter > 0 }

// CanBeLimit is false for signs such as 500 and 502, with which no server limits a client.
func CanBeLimit(sign site.Sign) bool { return sign.Temporary || MayBeBan(sign) }

// MayBeRateLimit reports whether servers show a limit on requests or connections by that sign. Unlike
// CanBeLimit, it leaves out challenges and firewalls.
func MayBeRateLimit(sign site.Sign) bool {
	return CanBeLimit(sign) && !sign.Final && !CannotConnect(sign)
}

// IsBareRefusal reports whether the site has refused a request without stating an end.
func IsBareRefusal(sign site.Sign) bool { return sign.Outcome == site.Refused && !sign.HasRetryAfter }

// LooksAlike reports whether a user would take two signs for the same.
func LooksAlike(a, b site.Sign) bool {
	bothUnreachable := a.Outcome == site.Unreachable && b.Outcome == site.Unreachable
	return a.Name == b.Name || bothUnreachable
}
