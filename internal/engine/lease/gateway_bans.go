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
	// Trial says that the ban only serves to get a new address, which tells a firewall from an outage.
	Trial bool
	// TrialAfter is as in gatewayapi.Ban.
	TrialAfter time.Duration
}

// longestTrialInterval is for how long a trial is remembered. Gateways wait no longer between two.
const longestTrialInterval = time.Hour

// trialKey has the key of a site that refuses the group. That is empty for the trials that a group gets whatever the site.
type trialKey struct {
	group fleet.Group
	site  string
}

// trialTable has the time of the last trial bans. It is not stored, so a new leader allows one more.
type trialTable map[trialKey]time.Time

// admit records a trial, unless there has been one within interval.
func (t trialTable) admit(key trialKey, interval time.Duration, now time.Time) bool {
	if last, tried := t[key]; tried && now.Sub(last) < interval {
		return false
	}
	maps.DeleteFunc(t, func(_ trialKey, last time.Time) bool { return now.Sub(last) >= longestTrialInterval })
	t[key] = now
	return true
}

// admitsBan reports whether b is no trial, or one that is due. It records the latter.
func (ro *roster) admitsBan(b GatewayBan, group fleet.Group, now time.Time) bool {
	switch {
	case b.Trial:
		return ro.trials.admit(trialKey{group: group}, gatewayapi.TrialInterval, now)
	case b.TrialAfter > 0:
		// The report of the gateway's own last trial may have been delayed.
		interval := min(b.TrialAfter, longestTrialInterval) * 9 / 10
		return ro.trials.admit(trialKey{group, ro.o.Sites().Find(b.Proxy.Namespace, b.Host).Key}, interval, now)
	}
	return true
}

// seatOf returns the seat that b is about. It is nil if the instance has been replaced, or has many exits.
func (ro *roster) seatOf(b GatewayBan) *seat {
	s := ro.seats[b.Proxy]
	if s == nil || s.key.ID() != b.ID || s.proxy.Rotating != nil {
		return nil
	}
	return s
}

// applyBans applies the bans of r as banned reports, and returns the cooldowns that they have started. It leaves out a ban that is
// already in effect, because several gateways can find the same one.
func (ro *roster) applyBans(r *GatewayReport, now time.Time) (started []Cooldown) {
	for _, b := range r.Bans {
		s := ro.seatOf(b)
		if s == nil || s.cooldownFor(policy.Target{Host: b.Host}, now).Banned {
			continue
		}
		if !ro.admitsBan(b, s.proxy.Group(), now) {
			continue
		}
		report := Report{Principal: b.Principal, Shared: r.Shared, Result: ResultBanned, Target: b.Host, fromGateway: true}
		started = append(started, *ro.applyReport(report, subject{account: ro.account(s.key)}, now))
	}
	return started
}

// liftBans ends the liftable cooldowns of exits that work again. Their bans no longer count, so that a pool does not replace such an exit.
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
					a.bans = slices.DeleteFunc(a.bans, func(old ban) bool { return ofSite(old.target) && !old.at.Before(c.since) })
					ro.journal.bans(a)
				}
			}
		}
	}
}
