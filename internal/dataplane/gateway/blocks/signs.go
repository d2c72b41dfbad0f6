package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// traits are all the ways in which signs differ.
type traits struct {
	// lastingAfter is for how long an exit must have been rejected for that to be a ban. It is 0 for a sign that never is one.
	lastingAfter time.Duration
	// trialAfter is when one exit is replaced as a trial if all were rejected together. rareTrials allows a pool one in ten minutes.
	trialAfter time.Duration
	rareTrials bool
	// mostlyBans says that the sign is more often a ban than a limit. An exit that has never worked is then set aside at once, and after one
	// ban, further exits are banned without waiting.
	mostlyBans bool
	// oftenChance says that one rejection is not worth a control request, because the next request through the exit shows as much.
	oftenChance bool
}

const (
	// banAfter outlasts the usual blocks of ten seconds, and slowBanAfter the usual limits per minute.
	banAfter, slowBanAfter = 15 * time.Second, 90 * time.Second
	// outageTrialAfter lets a site restart.
	outageTrialAfter = 30 * time.Second
)

func traitsOf(sign site.Sign) traits {
	switch {
	case sign.Temporary:
		return traits{}
	case sign.Outcome == site.Refused:
		return traits{lastingAfter: banAfter, trialAfter: banAfter, mostlyBans: true}
	case sign.Outcome == site.Unreachable:
		return traits{lastingAfter: banAfter, trialAfter: outageTrialAfter, rareTrials: true, mostlyBans: true, oftenChance: sign != site.Timeout}
	case sign.Outcome == site.Limited:
		return traits{lastingAfter: slowBanAfter, trialAfter: slowBanAfter, rareTrials: true}
	case sign.Name == "503":
		return traits{lastingAfter: slowBanAfter, trialAfter: slowBanAfter, rareTrials: true, oftenChance: true}
	}
	return traits{oftenChance: true} // an overloaded site fails at random
}

// cannotConnect reports whether a try with that sign has probably not got as far as the server.
func cannotConnect(sign site.Sign) bool { return sign == site.NoConnection || sign == site.Timeout }
