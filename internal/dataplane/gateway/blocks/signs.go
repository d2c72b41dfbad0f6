package blocks

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// traits are all the ways in which signs differ.
type traits struct {
	// lastingAfter is for how long an exit must have been rejected for that to be a ban. It is 0 for a sign that never is one.
	lastingAfter time.Duration
	// trialAfter is when one exit is replaced as a trial if all were rejected together. rareTrials allows a pool one in ten minutes.
	trialAfter time.Duration
	rareTrials bool
	// mostlyBans says that the sign is more often a ban than a limit. An exit that has never worked is then quarantined at once, and after one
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

// announcesLimit reports whether the site has called the rejection a limit, and has stated its end.
func announcesLimit(sign site.Sign) bool { return sign.Outcome == site.Limited && sign.HasRetryAfter }

// cannotConnect reports whether a try with that sign has probably not got as far as the server.
func cannotConnect(sign site.Sign) bool { return sign == site.NoConnection || sign == site.Timeout }

// fact is something that has been learned about one sign of a site.
type fact uint8

const (
	// meansLimit says that exits which got the sign have worked again by themselves. The limit is not only on a login.
	meansLimit fact = iota
	// endsByItself says that an exit which was shown to be the cause of the sign has worked again, as after a limit or an outage. Stated
	// ends that vary suggest the same.
	endsByItself
	// statesTrueEnds says that an exit has worked again after it was told an end. Under a limit on all exits together, the others find
	// the site closed again by then.
	statesTrueEnds
	// limitsMostExits says that most exits in use have met that limit, so that it is not the limit of one exit. It can still be on their total.
	limitsMostExits
	// meansChance says that a URL which got the sign has worked later.
	meansChance
	// meansBadURL says that a URL kept getting the sign through exits that work.
	meansBadURL
	// meansOutage says that all exits have got the sign again and again, whatever their rate.
	meansOutage
	// bansByAddress says that an exit which had worked was banned with the sign.
	bansByAddress
	// ignoresAddress says that the old exits came back by themselves after a trial, and that the new one did no better.
	ignoresAddress
	// retryHelps says that a refused request has succeeded later, through any exit of the same group.
	retryHelps
)

// lifetime is for how long a fact holds after it was last seen.
func (f fact) lifetime() time.Duration {
	return cmp.Or(otherLifetimes[f], 10*time.Minute)
}

var otherLifetimes = map[fact]time.Duration{meansChance: time.Minute, bansByAddress: time.Hour, ignoresAddress: time.Hour, retryHelps: time.Hour}

type factKey struct {
	fact fact
	sign site.Sign
	// principal is empty for a fact about the whole site.
	principal string
}

// facts has when each fact expires. It is bounded, because a sign never contains text of a response.
type facts map[factKey]time.Time

func (all facts) hold(f fact, sign site.Sign, now time.Time) bool {
	return all[factKey{fact: f, sign: sign}].After(now)
}

// haveEnded reports whether rejections with that sign have ended by themselves.
func (all facts) haveEnded(sign site.Sign, now time.Time) bool {
	return all.hold(meansLimit, sign, now) || all.hold(endsByItself, sign, now)
}

func (all facts) forget(f fact, sign site.Sign) { delete(all, factKey{fact: f, sign: sign}) }

// MayBeBan reports whether some sites ban an address with that sign.
func MayBeBan(sign site.Sign) bool { return traitsOf(sign).lastingAfter > 0 }
