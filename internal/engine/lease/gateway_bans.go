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
}

// trialTable has the time of each group's last trial ban. It is not stored, so a new leader allows one more.
type trialTable map[fleet.Group]time.Time

// admit records a trial of group, unless it has had one within gatewayapi.TrialInterval.
func (t trialTable) admit(group fleet.Group, now time.Time) bool {
	if last, tried := t[group]; tried && now.Sub(last) < gatewayapi.TrialInterval {
		return false
	}
	maps.DeleteFunc(t, func(_ fleet.Group, last time.Time) bool { return now.Sub(last) >= gatewayapi.TrialInterval })
	t[group] = now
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
		if b.Trial && !ro.trials.admit(s.proxy.Group(), now) {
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
