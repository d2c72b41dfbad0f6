package inventory

import (
	"hash/maphash"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

// cooldowns has all cooldowns, indexed first by their target and then by the proxy or exit address
// that they apply to.
type cooldowns map[string]map[owner]policy.Cooldown

// owner says what a cooldown applies to. It is a hash of a proxy's ID or of an exit address. The
// hash lets a pick read only one cache line of each proxy, which matters in a large fleet.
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

// HostCooldowns has the cooldowns that apply to one host. It is valid until the next update.
type HostCooldowns struct {
	// first has the cooldowns of the first target (a name under which cooldowns are stored) that
	// covers the host.
	first map[owner]policy.Cooldown
	// others has the cooldowns of any further targets (names under which cooldowns are stored) that
	// cover the host. Such further targets are rare.
	others []map[owner]policy.Cooldown
}

// CooldownsFor returns the cooldowns that apply to c for host. None applies to a client that is
// pinned to one proxy.
func (v *View) CooldownsFor(c *Client, host string) HostCooldowns {
	if c.Pin != "" {
		return HostCooldowns{}
	}
	return v.cooldowns.forHost(host)
}

func (all cooldowns) forHost(host string) (found HostCooldowns) {
	if len(all) == 0 {
		return found
	}

	for name := range (policy.Target{Host: host}).Names() {
		switch owners := all[name]; {
		case owners == nil:
		case found.first == nil:
			found.first = owners
		default:
			found.others = append(found.others, owners)
		}
	}
	return found
}

// Any reports whether some exit has a cooldown for the host.
func (cs *HostCooldowns) Any() bool { return cs.first != nil }

// Of returns the cooldowns of e combined into one. A vendor's exit that has been given up is in
// cooldown permanently.
func (cs *HostCooldowns) Of(e Exit, now time.Time) (sum policy.Cooldown) {
	if cs.Any() {
		sum = e.Proxy.addCooldowns(sum, cs.first, now)
	}
	for _, owners := range cs.others {
		sum = e.Proxy.addCooldowns(sum, owners, now)
	}

	if id := e.Vendor; id != nil && !id.IsUsable() {
		return sum.Add(policy.Cooldown{Until: now.Add(time.Hour), Banned: id.state == banned}, now)
	}
	return sum
}

func (p *Proxy) addCooldowns(sum policy.Cooldown, owners map[owner]policy.Cooldown, now time.Time) policy.Cooldown {
	for _, o := range &p.owners {
		if c, found := owners[o]; found {
			sum = sum.Add(c, now)
		}
	}
	return sum
}

// CooldownFor returns the cooldowns that apply to c on e for host, combined into one. None applies
// to a client that is pinned to one proxy.
func (v *View) CooldownFor(c *Client, e Exit, host string, now time.Time) policy.Cooldown {
	if c.Pin != "" {
		return policy.Cooldown{}
	}
	applying := v.cooldowns.forHost(host)
	return applying.Of(e, now)
}

// CooldownOf returns the cooldowns of p for host, combined into one. Unlike CooldownFor, it makes
// no exception for a client that is pinned to one proxy.
func (v *View) CooldownOf(p *Proxy, host string, now time.Time) policy.Cooldown {
	applying := v.cooldowns.forHost(host)
	return applying.Of(Exit{Proxy: p}, now)
}
