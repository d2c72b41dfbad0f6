package rules

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
)

const (
	// TestsToRuleOutLuck is how many requests that test a paused exit must be rejected while other
	// exits are served, before it is banned at a site that also rejects working exits.
	TestsToRuleOutLuck = 3
	// PausesToRuleOutHangs makes a first ban or a trial of a new address take four timeouts in a
	// row. Among free proxies, three happen by chance in some crawls.
	PausesToRuleOutHangs = 2
)

// Culprit is the input of the tables Ban and HoldBack. It describes an exit that has been shown to
// be the cause of its rejections, except as IsOnlySuspected says.
type Culprit struct {
	// Sign is the kind of the exit's last rejection.
	Sign site.Sign
	// RejectedFor is the time since the first rejection after the exit's last page.
	RejectedFor time.Duration
	// IsLasting says that the rejections have outlasted a pause and the Traits.LastingAfter of
	// their kind.
	IsLasting bool
	// StatesEnd says that the site has stated an end that is still believed.
	StatesEnd bool
	// Pauses counts the pauses for this kind of rejection.
	Pauses int
	// SingledOut counts the requests that tested the paused exit, and were rejected although
	// another exit had just been served.
	SingledOut int
	// OutlastedOutage says that the site has reopened for other exits meanwhile.
	OutlastedOutage bool

	// HasWorked says that the site has served the exit since its last ban. As in Exit.HasWorked,
	// static files that a banned address may get too do not count.
	HasWorked bool
	// Rotating says that the exit is an ID of a rotating vendor.
	Rotating bool
	// Flaky says that connections through the exit's group often fail by chance.
	Flaky bool
	// IsOnTrial says that the exit's try tests whether the site still refuses its blocked group.
	IsOnTrial bool
	// TrialMayBuy says that the try is the periodic trial request through a blocked group, and that
	// the request has no other group left.
	TrialMayBuy bool
	// IsOnlySuspected says that nothing but a very long run of refused signed links speaks against the exit.
	IsOnlySuspected bool

	// OthersServed says that any other exit was served right before the last rejection.
	OthersServed bool
	// GroupHasWorked says that the site has ever served the exit's group.
	GroupHasWorked bool
	// GroupServed says that the site has served the group since the rejections began.
	GroupServed bool
	// GroupStopped says that the group's last page was already under way when the rejections began.
	GroupStopped bool
	// AwaitsComparison says that it is not known yet whether a new member of the exit's pool does
	// better than the old ones.
	AwaitsComparison bool
	// PoolMayTry says that the exit's pool may replace one member now, to see whether a new address
	// helps.
	PoolMayTry bool
	// BuysInVain says that a ban would buy an exit although the crawl has left the site.
	BuysInVain bool
	// BanOnlyHarms says that the exit is rejected only within a section or for one owner, for which
	// no other address is to be had or would help.
	BanOnlyHarms bool

	// HasEnded says that this kind of rejection has ended by itself, as a limit or an outage does.
	HasEnded bool
	// BansByAddress says that an exit which had worked was banned for this kind of rejection.
	BansByAddress bool
	// IgnoresAddress says that the old exits came back by themselves after one was replaced as a
	// trial of a new address.
	IgnoresAddress bool
	// StatesTrueEnds says that an exit has worked again after it was told an end.
	StatesTrueEnds bool
}

// Sanction is what the tables Ban and HoldBack do with an exit that has caused its rejections.
type Sanction uint8

// What can be done with an exit that has caused its rejections.
const (
	// NoBan leaves the exit to HoldBack.
	NoBan Sanction = iota
	// BanExit puts the exit into cooldown. A pool replaces it, and a vendor's ID is dropped.
	BanExit
	// BanAsTrial bans the exit to find out whether a new address helps.
	BanAsTrial
	// Quarantine leaves the exit alone until another member of its group is served.
	Quarantine
	// PauseExit pauses the exit, and has requests test at growing intervals whether it works again.
	PauseExit
)

// Ban is the only table whose result can make a pool buy an exit. HoldBack returns BanExit too, but
// only for a rotating vendor's ID, which is dropped at no cost. Ban is asked each time that an exit
// is confirmed as the cause of its rejections, and again when a page shows that another address
// does better.
var Ban = newTable("Ban", []Rule[Culprit, Sanction]{
	{
		// The exit is a rotating vendor's ID, which costs nothing to replace. HoldBack decides
		// whether to drop it.
		Name: "rotating-id",
		When: func(v Culprit) bool { return v.Rotating },
		Then: NoBan,
	},
	{
		// LastingAfter is 0 for errors such as 500 and 502, with which no site bans, and for any
		// rejection that a Site's rule or a used-up quota identifies as a rate limit.
		Name: "sign-is-never-a-ban",
		When: func(v Culprit) bool { return v.traits().LastingAfter == 0 },
		Then: NoBan,
	},
	{
		// A cooldown would also take the exit from the rest of the site.
		Name: "only-one-scope",
		When: func(v Culprit) bool { return v.BanOnlyHarms },
		Then: NoBan,
	},
	{
		// Among flaky proxies, one that has never answered in time is more likely slow than shut
		// out. Its health check judges it.
		Name: "proxy-may-be-slow",
		When: func(v Culprit) bool { return v.mayBeProxy() && !v.HasWorked },
		Then: NoBan,
	},
	{
		// The exit stays paused, and is judged again if the crawl returns.
		Name: "crawl-has-left",
		When: func(v Culprit) bool { return v.BuysInVain },
		Then: NoBan,
	},
	{
		// The site refuses the whole group. Its next trial request should have a new address.
		Name: "timed-trial-is-refused",
		When: func(v Culprit) bool { return v.TrialMayBuy && v.Sign.Outcome == site.Refused },
		Then: BanAsTrial,
	},
	{
		// Replacing the other members of a blocked group would only cost money.
		Name: "group-is-blocked",
		When: func(v Culprit) bool { return v.IsOnTrial },
		Then: NoBan,
	},
	{
		// The site has refused more signed links in a row than are likely to be dead. One new exit
		// tells whether it has banned the whole pool, whose other members stay in use.
		Name: "too-many-links-are-refused",
		When: func(v Culprit) bool { return v.IsOnlySuspected && v.PoolMayTry && !v.IgnoresAddress },
		Then: BanAsTrial,
	},
	{
		// Waiting is cheaper than a new exit.
		Name: "may-still-end",
		When: func(v Culprit) bool { return !v.needsNoWaiting() && (!v.IsLasting || v.StatesEnd || v.StatesTrueEnds) },
		Then: NoBan,
	},
	{
		// A few more requests that test the paused exit cost less than a new exit.
		Name: "may-be-bad-luck",
		When: func(v Culprit) bool { return v.mayBeChance() && !v.needsNoWaiting() && !v.isKnownBan() },
		Then: NoBan,
	},
	{
		// Replacing one exit as a trial has shown that a new address does no better than waiting.
		Name: "new-address-has-not-helped",
		When: func(v Culprit) bool { return v.IgnoresAddress && v.HasEnded && !v.Sign.Final },
		Then: NoBan,
	},
	{
		// Other exits are served, or the site is known to ban addresses with this kind of rejection.
		Name: "address-is-the-cause",
		When: Culprit.addressHelps,
		Then: BanExit,
	},
	{
		// All exits were rejected together. One new exit tells a ban from an outage, or from a limit
		// on something other than the address.
		Name: "all-are-rejected",
		When: func(v Culprit) bool {
			together := v.traits().MostlyBans || !v.groupGoesOn()
			isDue := v.IsLasting && v.RejectedFor >= v.traits().TrialAfter
			return together && isDue && v.PoolMayTry && !v.IgnoresAddress
		},
		Then: BanAsTrial,
	},
	{
		// Nothing shows that another address would do better.
		Name: "no-better-address",
		Then: NoBan,
	},
})

// HoldBack decides whether an exit is paused, quarantined or dropped. It is asked when the exit has
// just been confirmed as the cause of its rejections, and the table Ban has not banned it.
var HoldBack = newTable("HoldBack", []Rule[Culprit, Sanction]{
	{
		// The exit is a vendor's ID that has worked before. Dropping it for a new ID costs less
		// than a pause.
		Name: "used-id-is-dropped",
		When: func(v Culprit) bool { return v.Rotating && v.isHopeless() && v.HasWorked },
		Then: BanExit,
	},
	{
		// The exit is a vendor's ID that has never worked. It is dropped, and counts towards
		// blocking its vendor.
		Name: "new-id-is-dropped",
		When: func(v Culprit) bool { return v.Rotating && v.isHopeless() },
		Then: Quarantine,
	},
	{
		// The site may refuse the whole network, so that neither a pause nor a new address would help.
		Name: "refused-from-the-start",
		When: func(v Culprit) bool { return v.isRefusedWithoutEnd() && !v.HasWorked && !v.GroupServed },
		Then: Quarantine,
	},
	{
		// A firewall may shut out the group's whole network, so that neither a pause nor a new
		// address would help.
		Name: "group-has-never-worked",
		When: func(v Culprit) bool { return v.traits().MostlyBans && !v.StatesEnd && !v.GroupHasWorked },
		Then: Quarantine,
	},
	{
		// The trial request through a blocked group has failed, so the group stays blocked.
		Name: "trial-has-failed",
		When: func(v Culprit) bool { return v.IsOnTrial && v.traits().MostlyBans },
		Then: Quarantine,
	},
	{
		// The rejections may still end by themselves.
		Name: "wait-and-test",
		Then: PauseExit,
	},
})

func (v Culprit) traits() model.Traits { return model.TraitsOf(v.Sign) }

func (v Culprit) isRefusedWithoutEnd() bool { return v.Sign.Outcome == site.Refused && !v.StatesEnd }

func (v Culprit) isHopeless() bool { return v.isRefusedWithoutEnd() || v.IsLasting }

func (v Culprit) groupGoesOn() bool { return v.GroupServed && !v.GroupStopped }

// mayBeProxy reports whether proxies like this one often cause this kind of failure by chance.
func (v Culprit) mayBeProxy() bool { return v.Flaky && v.Sign == site.Timeout }

// isKnownBan reports whether the site has banned another exit with this kind of rejection, and
// whether that has not also ended by itself.
func (v Culprit) isKnownBan() bool { return v.BansByAddress && !v.HasEnded }

// needsNoWaiting holds for a challenge, for a Site's rule with the result banned, and for the refusal or
// the firewall with which the site has just banned another exit. At a site that bans each address after
// some pages, waiting would cost every exit the same pauses and rejected test requests again.
func (v Culprit) needsNoWaiting() bool {
	repeatsBan := v.traits().MostlyBans && v.isKnownBan() && !v.mayBeProxy()
	return v.Sign.Final || repeatsBan
}

// addressHelps reports whether another address would be served. An exit that has never worked may
// come from a network that the site refuses, so only its own group can show that.
func (v Culprit) addressHelps() bool {
	standsOut := v.needsNoWaiting() || v.OthersServed
	if v.HasWorked {
		return standsOut || v.isKnownBan()
	}
	return standsOut && v.GroupServed
}

// mayBeChance reports whether too few requests have tested the paused exit to rule out bad luck.
func (v Culprit) mayBeChance() bool {
	// A proxy that hangs looks like a firewall until it is known to be flaky.
	mayOnlyHang := model.CannotConnect(v.Sign) && v.Pauses < PausesToRuleOutHangs

	// Under a limit on all exits together, an exit can miss every opening for minutes, and the
	// request that tests it can come just after another exit has got the last page.
	neverHadATurn := v.HasEnded && !v.HasWorked
	mayBeUnlucky := (v.OutlastedOutage || neverHadATurn) && v.SingledOut < TestsToRuleOutLuck
	isRejectedAlone := v.addressHelps() || v.groupGoesOn()

	return v.AwaitsComparison || mayOnlyHang || isRejectedAlone && mayBeUnlucky
}
