package lease

import (
	"maps"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// GatewayBan says that a gateway has found an exit to be banned by a site.
type GatewayBan struct {
	Proxy types.NamespacedName
	// ID is the fleet.LeaseKey.ID of the instance that was banned.
	ID        string
	Principal string
	// Host is a canonical host name.
	Host string
	// Trial says that the ban only serves to get a new address, in order to test whether the site's
	// firewall blocks the old address or the site is down.
	Trial bool
	// TrialAfter is set instead of Trial if the site refuses every exit of the pool. It is how long
	// the gateway has waited before this trial of a new address. The ledger ignores the ban if the
	// pool has had a trial for the site in about that time.
	TrialAfter time.Duration
}

// longestTrialInterval is how long the ledger remembers a trial ban, which tests a site from a new
// address. Gateways never wait longer than this between two trials.
const longestTrialInterval = time.Hour

// trialKey identifies the trial bans of a group of proxies, which are bans that only serve to get a
// new address with which to test a site. site is the key of a site that refuses the whole group. It
// is empty for the trials that are limited per group, whatever the site.
type trialKey struct {
	group fleet.Group
	site  string
}

// trialTable holds the time of the last trial ban for each proxy group and site. A trial ban only
// serves to get a new address with which to test the site. The table is not saved in the store, so
// a new leader allows one extra trial.
type trialTable map[trialKey]time.Time

// admit reports whether a trial ban, which only serves to get a new address, is allowed under key,
// and records it if so. It is not allowed if there has been another within interval.
func (t trialTable) admit(key trialKey, interval time.Duration, now time.Time) bool {
	if last, tried := t[key]; tried && now.Sub(last) < interval {
		return false
	}
	maps.DeleteFunc(t, func(_ trialKey, last time.Time) bool { return now.Sub(last) >= longestTrialInterval })
	t[key] = now
	return true
}

// admitsBan reports whether the ban b may be applied. An ordinary ban always may. A trial ban,
// which only serves to get a new address with which to test the site, may be applied only if the
// previous trial is long enough ago. admitsBan then records the trial.
func (ro *roster) admitsBan(b GatewayBan, group fleet.Group, now time.Time) bool {
	switch {
	case b.Trial:
		return ro.trials.admit(trialKey{group: group}, gatewayapi.TrialInterval, now)
	case b.TrialAfter > 0:
		// Accept a trial ban a tenth of the interval early, because the report of the same
		// gateway's previous trial may have reached the ledger late.
		interval := min(b.TrialAfter, longestTrialInterval) * 9 / 10
		return ro.trials.admit(trialKey{group, ro.o.Sites().Find(b.Proxy.Namespace, b.Host).Key}, interval, now)
	}
	return true
}

// seatOf returns the ledger's record of the proxy that b is about. It returns nil if the banned
// instance has been replaced, or if the proxy rotates between many exits.
func (ro *roster) seatOf(b GatewayBan) *seat {
	s := ro.seats[b.Proxy]
	if s == nil || s.key.ID() != b.ID || s.proxy.Rotating != nil {
		return nil
	}
	return s
}

// applyBans applies each ban of r like a client's report with the result "banned", and returns the
// cooldowns that the bans have started. It skips a ban that is already in effect, because several
// gateways can find the same ban.
func (ro *roster) applyBans(r *GatewayReport, now time.Time) (started []Cooldown) {
	for _, b := range r.Bans {
		s := ro.seatOf(b)
		if s == nil || s.cooldownFor(policy.Target{Host: b.Host}, now).Banned {
			continue
		}
		if !ro.admitsBan(b, s.proxy.Group(), now) {
			continue
		}

		report := Report{
			Principal:   b.Principal,
			Shared:      r.Shared,
			Result:      ResultBanned,
			Target:      b.Host,
			fromGateway: true,
		}
		started = append(started, *ro.applyReport(report, subject{account: ro.account(s.key)}, now))
	}
	return started
}

// liftBans ends the cooldowns of exits that work again, if a gateway may lift them (see
// cooldown.liftable). It also forgets the bans behind these cooldowns, so that a pool does not
// replace such an exit because of them.
func (ro *roster) liftBans(lifted []GatewayBan, now time.Time) {
	for _, b := range lifted {
		s := ro.seatOf(b)
		if s == nil {
			continue
		}

		ofSite := sameSite(ro.o.Sites(), b.Proxy.Namespace, b.Host)
		for set := range s.cooldownSets() {
			for _, c := range slices.Clone(set.byTarget) {
				if !c.liftable || !ofSite(c.target) {
					continue
				}

				ro.endCooldown(c, now)
				if a := set.account; a != nil {
					a.bans = slices.DeleteFunc(a.bans, func(old ban) bool {
						return ofSite(old.target) && !old.at.Before(c.since)
					})
					ro.journal.bans(a)
				}
			}
		}
	}
}
