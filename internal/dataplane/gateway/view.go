package gateway

import (
	"hash/maphash"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// view is what the operator has told the gateway. The gateway's mutex guards it.
type view struct {
	picker
	epoch   string
	version uint64
	// connected says that a watch is delivering updates, and heard is when the last one arrived.
	connected bool
	heard     time.Time
	// watches counts the snapshots, and replicas the gateways that the operator had at the last report.
	watches, replicas int
	// changed is closed and replaced with each change.
	changed  chan struct{}
	outlooks outlooks

	logins map[gatewayapi.Digest]*gatewayapi.Principal
	// shared says that the logins belong to more than one principal.
	shared bool
	// maxTTL bounds sessions, and cooldown is how long a ban lasts by default.
	maxTTL, cooldown time.Duration
	hasAuthority     bool
	// cooldowns are by target, then by owner.
	cooldowns map[string]map[owner]policy.Cooldown
}

// owner is a hash of the ID of a proxy or exit. With it, a pick reads one cache line of each proxy, which matters in a large fleet.
type owner uint64

var ownerSeed = maphash.MakeSeed()

func ownerOf(id string) owner { return owner(maphash.String(ownerSeed, id)) }

// spec is the immutable state of a proxy, with the header fields that its connections need.
type spec struct {
	gatewayapi.Proxy
	authorization, responseFields string
	// usageGroup is its gatewayapi.Usage.Group.
	usageGroup string
}

// groupKey names a group.
type groupKey struct{ namespace, group string }

func (s *spec) groupKey() groupKey { return groupKey{s.Namespace, s.Group} }

// announceLocked wakes the requests that wait for a change.
func (v *view) announceLocked() {
	v.outlooks = outlooks{}
	close(v.changed)
	v.changed = make(chan struct{})
}

func newView() view { return view{picker: newPicker(), changed: make(chan struct{})} }

// loginOf returns what the password of c currently stands for, or nil if it is not one of the client's principal.
func (v *view) loginOf(c *client) *gatewayapi.Principal {
	login := v.logins[c.digest]
	if login == nil || login.Name != c.principal {
		return nil
	}
	return login
}

// sees reports whether the password of c is valid and allows p.
func (v *view) sees(c *client, p *proxy) bool {
	login := v.loginOf(c)
	return login != nil && login.Matches(&p.spec.Proxy)
}

func (v *view) setCooldown(c gatewayapi.Cooldown, now time.Time) {
	owners := v.cooldowns[c.Target]
	if c.Left <= 0 {
		delete(owners, ownerOf(c.Owner))
		if len(owners) == 0 {
			delete(v.cooldowns, c.Target)
		}
		return
	}
	if owners == nil {
		owners = map[owner]policy.Cooldown{}
		v.cooldowns[c.Target] = owners
	}
	owners[ownerOf(c.Owner)] = policy.Cooldown{Until: now.Add(c.Left.Duration()), Banned: c.Banned}
}

// hostCooldowns are the cooldowns that apply to one host, by owner.
type hostCooldowns []map[owner]policy.Cooldown

// cooldownsFor appends the cooldowns that apply to host to found.
func (v *view) cooldownsFor(host string, found hostCooldowns) hostCooldowns {
	if len(v.cooldowns) == 0 {
		return found
	}
	for name := range (policy.Target{Host: host}).Names() {
		if owners := v.cooldowns[name]; owners != nil {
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

// cooldownOf returns the sum of the cooldowns that apply to p for host.
func (v *view) cooldownOf(p *proxy, host string, now time.Time) policy.Cooldown {
	var few [4]map[owner]policy.Cooldown
	return v.cooldownsFor(host, few[:0]).sum(p, now)
}
