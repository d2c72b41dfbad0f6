package lease

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// applyReport starts a cooldown for the exits of the subject, and for its account unless that has been dropped. It returns the cooldown
// if the proxy is still in the fleet, and otherwise nil.
func (ro *roster) applyReport(r Report, about subject, now time.Time) *Cooldown {
	a, target := about.account, cmp.Or(r.Target, about.target)
	until := now.Add(cmp.Or(min(r.Cooldown, ro.o.MaxCooldown), ro.o.CooldownWindow))
	req := cooldownRequest{principal: r.Principal, target: target, result: r.Result, until: until}
	if r.Shared {
		req.overflow = displace
	}
	for _, key := range a.exits {
		if key != (fleet.ExitKey{}) {
			ro.startCooldown(&ro.exits.get(key).cooldowns, req, now)
		}
	}
	if ro.accounts[a.key] == a {
		ro.startCooldown(&a.cooldowns, req, now)
	}
	s := a.seat()
	if s == nil {
		return nil
	}
	if r.Result == ResultBanned {
		a.bans.add(ban{about.lease, target, now}, now.Add(-ro.o.CooldownWindow))
		ro.journal.bans(a)
	}
	return &Cooldown{Proxy: s.proxy.Key, Principal: r.Principal, Result: r.Result, Target: target, Until: until}
}

// startCooldown starts or extends one cooldown, and returns it.
func (ro *roster) startCooldown(set *cooldownSet, req cooldownRequest, now time.Time) *cooldown {
	if set.exit != nil {
		set.id = set.exit.key.String()
	} else {
		set.id = set.account.key.ID()
	}
	c, displaced := ro.cooldowns.start(set, req, now)
	if displaced != nil {
		ro.journal.cooldown(displaced)
		ro.cooldownEnded(displaced, now)
	}
	ro.journal.cooldown(c)
	ro.feeds.cooldownChanged(c)
	for _, s := range set.seats {
		ro.refresh(s, now)
	}
	return c
}

// clearCooldowns ends the cooldown of set for target early, or all of them if target is empty.
func (ro *roster) clearCooldowns(set *cooldownSet, target string, now time.Time) {
	for _, c := range slices.Clone(set.byTarget) {
		if target == "" || target == c.target {
			ro.cooldowns.remove(c)
			ro.journal.cooldown(c)
			ro.cooldownEnded(c, now)
		}
	}
}

func (ro *roster) expireCooldowns(now time.Time) {
	for c := ro.cooldowns.takeExpired(now); c != nil; c = ro.cooldowns.takeExpired(now) {
		ro.cooldownEnded(c, now)
	}
}

func (ro *roster) cooldownEnded(c *cooldown, now time.Time) {
	ro.feeds.cooldownChanged(c)
	for _, s := range c.owner.seats {
		ro.refreshAfterCooldown(s, now)
	}
	ro.exits.dropIfUnused(c.owner.exit)
}
