package gateway

import (
	"hash/maphash"
	"reflect"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
)

// view is what the operator has told the gateway. The gateway's mutex guards it.
type view struct {
	picker
	epoch   string
	version uint64
	// connected says that a watch is delivering updates, and heard is when the last one arrived.
	connected bool
	heard     time.Time
	// changed is closed and replaced with each change.
	changed chan struct{}

	logins map[gatewayapi.Digest]*gatewayapi.Principal
	maxTTL time.Duration
	// cooldowns are by target, then by owner.
	cooldowns map[string]map[owner]cooldown
}

// owner is a hash of the ID of a proxy or exit. With it, a pick reads one cache line of each proxy, which matters in a large fleet.
type owner uint64

var ownerSeed = maphash.MakeSeed()

func ownerOf(id string) owner { return owner(maphash.String(ownerSeed, id)) }

type cooldown struct {
	until  time.Time
	banned bool
}

// spec is the immutable state of a proxy, with the header fields that its connections need.
type spec struct {
	gatewayapi.Proxy
	authorization, responseFields string
}

func newView() view { return view{picker: newPicker(), changed: make(chan struct{})} }

// apply takes in one update. A snapshot replaces everything that was known.
func (g *Gateway) apply(u *gatewayapi.Update, snapshot bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := time.Now()
	if snapshot {
		g.restart(u)
	}
	g.connected, g.heard, g.epoch, g.version = true, now, u.Epoch, u.Version
	if u.Settings != nil {
		g.applySettings(u.Settings)
	}
	withdrawn, recheck := len(u.Removed) > 0, u.Settings != nil
	for _, name := range u.Removed {
		g.remove(name)
	}
	for _, p := range u.Proxies {
		if old := g.proxies[p.Name]; old == nil || !reflect.DeepEqual(old.spec.Proxy, p) {
			withdrawn, recheck = withdrawn || !p.Serving, recheck || old != nil && old.load > 0
			g.put(&spec{Proxy: p, authorization: p.Upstream.Authorization(), responseFields: "X-Egress-Proxy: " + p.Name + "\r\n"})
		}
	}
	for _, c := range u.Cooldowns {
		g.setCooldown(c, now)
		recheck = recheck || c.Banned
	}
	for _, r := range u.Retired {
		g.retire(r, now)
	}
	if recheck {
		g.cutFlows(func(f *flow) bool { return !g.allowed(f, now) })
	}
	g.countDue = g.countDue || withdrawn
	if withdrawn || len(u.Cooldowns)+len(u.Retired) > 0 {
		g.reportSoon() // a drain, or the client that caused the change, waits for the acknowledgement
	}
	if snapshot || u.Settings != nil || len(u.Proxies)+len(u.Cooldowns)+len(u.Retired) > 0 {
		close(g.changed)
		g.changed = make(chan struct{})
	}
}

// restart prepares for a snapshot. Proxies that remain keep their load.
func (g *Gateway) restart(u *gatewayapi.Update) {
	remains := make(map[string]bool, len(u.Proxies))
	for i := range u.Proxies {
		remains[u.Proxies[i].Name] = true
	}
	for name := range g.proxies {
		if !remains[name] {
			g.remove(name)
		}
	}
	g.cooldowns = map[string]map[owner]cooldown{}
	g.doubtHolds(u.Epoch != g.epoch)
}

func (g *Gateway) applySettings(s *gatewayapi.Settings) {
	g.logins, g.maxTTL = make(map[gatewayapi.Digest]*gatewayapi.Principal, len(s.Logins)), s.MaxTTL.Duration()
	for _, login := range s.Logins {
		g.logins[login.Digest] = &login.Principal
	}
	g.external.Store(new(upstream.RefuseInternal(s.ExternalAllow)))
	g.forgetClasses()
}

// allowed reports whether an open connection may go on. Clients keep tunnels alive, so a ban or a revocation has to close them.
func (g *Gateway) allowed(f *flow, now time.Time) bool {
	login := g.logins[f.digest]
	if login == nil || login.Name != f.principal || !login.Matches(&f.proxy.spec.Proxy) {
		return false
	}
	if f.proxy.spec.Unhealthy && !f.responded.Load() { // a frozen proxy would keep the client waiting until the idle timeout
		return false
	}
	var few [4]map[owner]cooldown
	_, banned := g.cooldownsFor(f.host, few[:0]).apply(f.proxy, now)
	return !banned
}

func (v *view) setCooldown(c gatewayapi.Cooldown, now time.Time) {
	owners := v.cooldowns[c.Target]
	if c.Left <= 0 {
		if delete(owners, ownerOf(c.Owner)); len(owners) == 0 {
			delete(v.cooldowns, c.Target)
		}
		return
	}
	if owners == nil {
		owners = map[owner]cooldown{}
		v.cooldowns[c.Target] = owners
	}
	owners[ownerOf(c.Owner)] = cooldown{now.Add(c.Left.Duration()), c.Banned}
}

// hostCooldowns are the cooldowns that apply to one host, by owner.
type hostCooldowns []map[owner]cooldown

// cooldownsFor appends the cooldowns for host, for its parent domains and for every target to found.
func (v *view) cooldownsFor(host string, found hostCooldowns) hostCooldowns {
	for len(v.cooldowns) > 0 {
		if owners := v.cooldowns[host]; owners != nil {
			found = append(found, owners)
		}
		if host == "" {
			break
		}
		_, host, _ = strings.Cut(host, ".")
	}
	return found
}

// apply reports whether one of the cooldowns applies to the proxy, and whether one that does is a ban.
func (cs hostCooldowns) apply(p *proxy, now time.Time) (cooling, banned bool) {
	for _, owners := range cs {
		for _, o := range &p.owners {
			if c, ok := owners[o]; ok && c.until.After(now) {
				cooling, banned = true, banned || c.banned
			}
		}
	}
	return cooling, banned
}
