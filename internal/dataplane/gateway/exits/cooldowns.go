package exits

import (
	"hash/maphash"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// cooldowns are by target, then by owner.
type cooldowns map[string]map[owner]policy.Cooldown

// owner is a hash of the ID of a proxy or exit. With it, a pick reads one cache line of each proxy, which matters in a large fleet.
type owner uint64

var ownerSeed = maphash.MakeSeed()

func ownerOf(id string) owner { return owner(maphash.String(ownerSeed, id)) }

func (all cooldowns) set(c gatewayapi.Cooldown, now time.Time) {
	owners := all[c.Target]
	if c.Left <= 0 {
		delete(owners, ownerOf(c.Owner))
		if len(owners) == 0 {
			delete(all, c.Target)
		}
		return
	}
	if owners == nil {
		owners = map[owner]policy.Cooldown{}
		all[c.Target] = owners
	}
	owners[ownerOf(c.Owner)] = policy.Cooldown{Until: now.Add(c.Left.Duration()), Banned: c.Banned}
}

// hostCooldowns are the cooldowns that apply to one host, by owner.
type hostCooldowns []map[owner]policy.Cooldown

// forHost appends the cooldowns that apply to host to found.
func (all cooldowns) forHost(host string, found hostCooldowns) hostCooldowns {
	if len(all) == 0 {
		return found
	}
	for name := range (policy.Target{Host: host}).Names() {
		if owners := all[name]; owners != nil {
			found = append(found, owners)
		}
	}
	return found
}

// sum adds up those of the cooldowns that apply to p.
func (cs hostCooldowns) sum(p *proxy, now time.Time) (sum policy.Cooldown) {
	for _, owners := range cs {
		for _, o := range &p.owners {
			if c, ok := owners[o]; ok {
				sum = sum.Add(c, now)
			}
		}
	}
	return sum
}

// of returns the sum of the cooldowns that apply to p for host.
func (all cooldowns) of(p *proxy, host string, now time.Time) policy.Cooldown {
	var few [4]map[owner]policy.Cooldown
	return all.forHost(host, few[:0]).sum(p, now)
}
