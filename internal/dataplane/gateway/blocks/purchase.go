package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// purchase decides whether an exit is banned that has been shown to be the cause of the rejections in k. A pool replaces a banned member, so
// this is the only place where the gateway decides to buy an exit. It returns banExit, banAsTrial or noEffect.
func purchase(k rejectionRun, f exitFacts, now time.Time) exitEffect {
	t := traitsOf(k.sign)
	switch {
	case f.rotating, t.lastingAfter == 0:
		// A vendor's ID costs nothing to replace, and some signs never mean a ban.
		return noEffect
	case f.banOnlyHarms:
		// A cooldown would also take the exit from the rest of the site.
		return noEffect
	case mayBeProxy(k, f) && !f.hasWorked:
		// Among such proxies, one that has never answered in time is more likely slow than shut out. Its health check judges it.
		return noEffect
	case f.buysInVain:
		// The exit stays paused, and is judged again if the crawl returns.
		return noEffect
	case f.role != noRole:
		// The site refuses the whole group. Only its timed trial buys an exit, so that the next trial has a new address.
		if f.role == buyingTrial && k.sign.Outcome == site.Refused {
			return banAsTrial
		}
		return noEffect
	}

	// A challenge or a Site's rule needs no waiting. Nor does a sign with which the site has just banned another exit, unless that has also ended by itself.
	knownBan := f.bansByAddress && !f.endsByItself
	repeatsBan := t.mostlyBans && knownBan && !mayBeProxy(k, f)
	certain := k.sign.Final || repeatsBan
	mayStillEnd := !k.lasting || k.namesEnd() || f.statesTrueEnds
	if !certain && mayStillEnd {
		return noEffect
	}

	// An exit that has never worked may come from a network that the site refuses. Only its own group can show that another address helps.
	standsOut := certain || f.othersServed
	addressHelps := f.groupServed && standsOut
	if f.hasWorked {
		addressHelps = standsOut || knownBan
	}
	groupGoesOn := f.groupServed && !f.groupStopped
	rejectedTogether := t.mostlyBans || !groupGoesOn
	rejectedAlone := addressHelps || groupGoesOn
	mayBeChance := f.awaitsComparison || mayOnlyHang(k) || rejectedAlone && mayBeUnlucky(k, f)

	switch {
	case mayBeChance && !certain && !knownBan:
		// A few more tests cost less than an exit.
		return noEffect
	case f.ignoresAddress && f.endsByItself && !k.sign.Final:
		// A trial has shown that a new address does no better than waiting.
		return noEffect
	case addressHelps:
		return banExit
	case k.lasting && f.mayTry && !f.ignoresAddress && now.Sub(k.since) >= t.trialAfter && rejectedTogether:
		// All exits were rejected together. One new exit tells a ban from an outage, or from a limit on something other than the address.
		return banAsTrial
	}
	return noEffect
}

// mayBeProxy reports whether proxies like this one often cause the sign of k by chance.
func mayBeProxy(k rejectionRun, f exitFacts) bool { return f.flaky && k.sign == site.Timeout }

// mayOnlyHang reports whether k has had too few tests to tell a firewall from a proxy that hangs and is not yet known to be flaky.
func mayOnlyHang(k rejectionRun) bool {
	return cannotConnect(k.sign) && k.pauses-k.earlierPauses < pausesToRuleOutHangs
}

// mayBeUnlucky reports whether bad luck could explain k. Under a limit on all exits together, an exit can miss every opening for minutes,
// and its test can come just after another exit has got the last page.
func mayBeUnlucky(k rejectionRun, f exitFacts) bool {
	outlastedOutage := f.reopened.After(k.since)
	neverHadATurn := f.endsByItself && !f.hasWorked
	return (outlastedOutage || neverHadATurn) && k.singledOut < testsToRuleOutLuck
}
