package lease

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Unban tells gateways that the cooldowns of a proxy were cleared. An empty Target means every target.
type Unban struct {
	Proxy  types.NamespacedName
	Target string
}

// ClearCooldowns ends the cooldowns of the proxy key and of its exits, for target and the other hosts of
// target's Site. If target is empty, it ends all of their cooldowns. Naming a target does not end a
// cooldown that applies to every target. Other proxies keep the cooldowns that were reported on them.
// Gateways are told even if there is no cooldown, because they may have stopped using the exit or found
// that the site blocks the proxy's whole group.
//
// Errors: ErrMayNotGrant, ctx's error.
func (l *Ledger) ClearCooldowns(ctx context.Context, key fleet.LeaseKey, target string) error {
	return l.commit(ctx, func(now time.Time) error {
		if s := l.roster.known[key]; s != nil {
			l.roster.unban(s, target, now)
		}
		return nil
	})
}

// ClearTarget is ClearCooldowns for every proxy that keep selects. keep must be quick and must not
// call the ledger.
//
// Errors: ErrMayNotGrant, ctx's error.
func (l *Ledger) ClearTarget(ctx context.Context, target string, keep func(*fleet.Proxy) bool) error {
	return l.commit(ctx, func(now time.Time) error {
		for _, s := range l.roster.seats {
			if keep(s.proxy) {
				l.roster.unban(s, target, now)
			}
		}
		return nil
	})
}

// sameSite returns a function that reports whether a target belongs to the site of host.
func sameSite(sites *site.Index, namespace, host string) func(target string) bool {
	key := sites.Find(namespace, host).Key
	return func(target string) bool { return sites.Find(namespace, target).Key == key }
}

func (ro *roster) unban(s *seat, target string, now time.Time) {
	sites, namespace := ro.o.Sites(), s.proxy.Key.Namespace
	selected := anyTarget
	if target != "" {
		selected = sameSite(sites, namespace, target)
	}

	for set := range s.cooldownSets() {
		ro.clearCooldowns(set, selected, now)
	}
	if s.account != nil && len(s.account.bans) > 0 {
		s.account.bans.forget(selected)
		ro.journal.bans(s.account)
	}
	ro.blocks.forget(sites, s.proxy.Group(), target)
	ro.feeds.unbanned(Unban{Proxy: s.proxy.Key, Target: target})
}
