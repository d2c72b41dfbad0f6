package lease

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// GatewayBan says that a gateway has found an exit to be banned by a site.
type GatewayBan struct {
	Proxy types.NamespacedName
	// ID is the fleet.LeaseKey.ID of the instance that was banned.
	ID        string
	Principal string
	// Host is a canonical host name.
	Host string
}

// applyBans applies the bans of r as banned reports, and returns the cooldowns that they have started. It leaves out a ban of an
// instance that has been replaced, and one that is already in effect, because several gateways can find the same ban.
func (ro *roster) applyBans(r *GatewayReport, now time.Time) (started []Cooldown) {
	for _, b := range r.Bans {
		s := ro.seats[b.Proxy]
		if s == nil || s.key.ID() != b.ID || s.proxy.Rotating != nil || s.cooldownFor(policy.Target{Host: b.Host}, now).Banned {
			continue
		}
		report := Report{Principal: b.Principal, Shared: r.Shared, Result: ResultBanned, Target: b.Host}
		started = append(started, *ro.applyReport(report, subject{account: ro.account(s.key)}, now))
	}
	return started
}
