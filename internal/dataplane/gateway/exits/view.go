package exits

import (
	"hash/maphash"
	"iter"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// view is what the operator has told the gateway.
type view struct {
	sites    *site.Holder
	maxStale time.Duration

	picker    picker
	cooldowns cooldowns
	epoch     string
	// connected says that a watch is delivering updates, and heard is when the last one arrived.
	connected bool
	heard     time.Time
	stopped   bool
	// changed is closed and replaced with each change that a waiting request may care about.
	changed chan struct{}

	// settings can be read without the mutex.
	settings atomic.Pointer[settings]
}

// settings do not change. shared says that the logins belong to more than one principal.
type settings struct {
	gatewayapi.Settings
	logins map[gatewayapi.Digest]*gatewayapi.Login
	shared bool
}

func newView(o Options) *view {
	v := &view{sites: o.Sites, maxStale: o.MaxStale, picker: newPicker(), cooldowns: cooldowns{}, changed: make(chan struct{})}
	v.settings.Store(&settings{})
	return v
}

func (v *view) fresh(now time.Time) bool {
	return !v.stopped && (v.connected || !v.heard.IsZero() && now.Sub(v.heard) <= v.maxStale)
}

// announce wakes the requests that wait for a change.
func (v *view) announce() {
	close(v.changed)
	v.changed = make(chan struct{})
}

func (v *view) setSettings(given *gatewayapi.Settings) {
	s := &settings{Settings: *given, logins: make(map[gatewayapi.Digest]*gatewayapi.Login, len(given.Logins))}
	for _, login := range s.Logins {
		s.shared = s.shared || login.Principal.Name != s.Logins[0].Principal.Name
		s.logins[login.Digest] = &login
	}
	v.settings.Store(s)
	v.picker.forgetClasses()
}

// loginOf returns what the password of c currently stands for, or nil if it is not one of the client's principal.
func (v *view) loginOf(c *Client) *gatewayapi.Principal {
	login := v.settings.Load().logins[c.Password]
	if login == nil || login.Principal.Name != c.Principal {
		return nil
	}
	return &login.Principal
}

// sees reports whether the password of c is valid and allows p.
func (v *view) sees(c *Client, p *proxy) bool {
	login := v.loginOf(c)
	return login != nil && login.Matches(&p.spec.Proxy)
}

// classOf returns the class of c, which is empty if its password is not valid any more.
func (v *view) classOf(c *Client) *class {
	if login := v.loginOf(c); login != nil {
		return v.picker.class(login, c)
	}
	return &class{}
}

// kinds counts the proxies that c wants and may see, whether or not they are available.
func (v *view) kinds(c *Client) iter.Seq2[kind, int] {
	return func(yield func(kind, int) bool) {
		if c.Pin != "" {
			if p := v.picker.proxies[c.Pin]; p != nil && c.wants(p) && v.sees(c, p) {
				yield(p.kind(), 1)
			}
			return
		}
		for k, n := range v.classOf(c).census {
			if (c.Session == "" || k.keepsSessions) && !yield(k, n) {
				return
			}
		}
	}
}

// siteOf returns what governs host for the exits of a namespace.
func (v *view) siteOf(namespace, host string) site.Site { return v.sites.Index().Find(namespace, host) }

func (v *view) siteAllows(namespace, host string, tier policy.Tier) bool {
	if tier == 0 {
		return true
	}
	spec := v.siteOf(namespace, host).Spec
	return spec == nil || !spec.BarredTiers.Has(tier)
}

// cooldownFor returns the sum of the cooldowns that apply to c on e for host. None applies to a pinned client.
func (v *view) cooldownFor(c *Client, e exit, host string, now time.Time) policy.Cooldown {
	if c.Pin != "" {
		return policy.Cooldown{}
	}
	sum := v.cooldowns.of(e.proxy, host, now)
	if id := e.vendor; id != nil && id.state != usable { // it never returns
		return sum.Add(policy.Cooldown{Until: now.Add(time.Hour), Banned: id.state == banned}, now)
	}
	return sum
}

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

func (all cooldowns) of(p *proxy, host string, now time.Time) policy.Cooldown {
	var few [4]map[owner]policy.Cooldown
	return all.forHost(host, few[:0]).sum(p, now)
}
