package lease

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// applyReport puts the reported proxy into cooldown for the report's target, or for all hosts of
// the Site that names this target. It returns the cooldown if the proxy is still in the fleet, and
// otherwise nil.
func (ro *roster) applyReport(r Report, about subject, now time.Time) *Cooldown {
	a, target := about.account, cmp.Or(r.Target, about.target)
	hosts, length := []string{target}, r.Cooldown
	if found := ro.o.Sites().Find(a.namespace, target); found.Spec != nil && target != policy.EveryTarget {
		length = cmp.Or(length, found.Spec.Cooldown())
		if shared := found.SharedHosts(); len(shared) > 0 {
			hosts = shared
		}
	}

	until := now.Add(cmp.Or(min(length, ro.o.MaxCooldown), ro.o.CooldownWindow))
	req := cooldownRequest{principal: r.Principal, result: r.Result, until: until}
	req.liftable = r.fromGateway && length == 0 // A gateway may not lift a cooldown whose length a Site sets.
	if r.Shared {
		req.overflow = displace
	}

	for _, host := range hosts {
		req.target = host
		ro.coolAccount(a, req, now)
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

// coolAccount starts a cooldown for the exits of the proxy whose account is a. It also starts one
// for the proxy itself, unless the ledger has already dropped the account.
func (ro *roster) coolAccount(a *account, req cooldownRequest, now time.Time) {
	for _, key := range a.exits {
		if key != (fleet.ExitKey{}) {
			ro.startCooldown(&ro.exits.get(key).cooldowns, req, now)
		}
	}
	if ro.accounts[a.key] == a {
		ro.startCooldown(&a.cooldowns, req, now)
	}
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

func anyTarget(string) bool { return true }

// clearCooldowns ends, ahead of time, each cooldown of set for whose target selected returns true.
func (ro *roster) clearCooldowns(set *cooldownSet, selected func(target string) bool, now time.Time) {
	for _, c := range slices.Clone(set.byTarget) {
		if selected(c.target) {
			ro.endCooldown(c, now)
		}
	}
}

func (ro *roster) endCooldown(c *cooldown, now time.Time) {
	ro.cooldowns.remove(c)
	ro.journal.cooldown(c)
	ro.cooldownEnded(c, now)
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
