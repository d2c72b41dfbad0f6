package inventory

import (
	"iter"
	"maps"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// View is what the operator has told the gateway.
type View struct {
	sites    *site.Holder
	maxStale time.Duration

	picker    picker
	cooldowns cooldowns
	settings  atomic.Pointer[Settings]
	epoch     string
	// connected says that a watch is delivering the operator's updates.
	connected bool
	// heard is when the last update arrived.
	heard   time.Time
	stopped bool
}

// Settings has the operator's settings for the gateway. It is immutable.
type Settings struct {
	gatewayapi.Settings
	// Shared says that the logins belong to more than one principal.
	Shared bool
	logins map[gatewayapi.Digest]*gatewayapi.Login
}

func newView(o *Options) *View {
	v := &View{sites: o.Sites, maxStale: o.MaxStale, picker: newPicker(o.Seed), cooldowns: cooldowns{}}
	v.settings.Store(&Settings{})
	return v
}

// Epoch returns the epoch of the operator's ledger. It is empty before the first snapshot.
func (v *View) Epoch() string { return v.epoch }

// IsConnected reports whether the operator is delivering updates.
func (v *View) IsConnected() bool { return v.connected }

// Disconnect says that the operator is not delivering updates.
func (v *View) Disconnect() { v.connected = false }

// Stop makes the view permanently stale.
func (v *View) Stop() { v.stopped = true }

// IsStopped reports whether Stop has been called.
func (v *View) IsStopped() bool { return v.stopped }

// Age returns the time since the last update, or 0 before the first.
func (v *View) Age(now time.Time) time.Duration {
	if v.heard.IsZero() {
		return 0
	}
	return now.Sub(v.heard)
}

// IsFresh reports whether the view is recent enough to serve from.
func (v *View) IsFresh(now time.Time) bool {
	switch {
	case v.stopped:
		return false
	case v.connected:
		return true
	}
	return !v.heard.IsZero() && v.Age(now) <= v.maxStale
}

func (v *View) setSettings(given *gatewayapi.Settings) {
	s := &Settings{Settings: *given, logins: make(map[gatewayapi.Digest]*gatewayapi.Login, len(given.Logins))}
	for _, login := range s.Logins {
		s.Shared = s.Shared || login.Principal.Name != s.Logins[0].Principal.Name
		s.logins[login.Digest] = &login
	}
	v.settings.Store(s)
	v.picker.forgetClasses()
}

// Settings returns the latest settings. Any goroutine may call it at any time.
func (v *View) Settings() *Settings { return v.settings.Load() }

// HostsOf returns the hosts that c may reach, or nil for all hosts. Any goroutine may call it at
// any time.
func (v *View) HostsOf(c *Client) *hostlist.List {
	if login := v.Settings().logins[c.Password]; login != nil {
		return login.Hosts
	}
	return nil
}

// LoginOf returns the principal and the filter that the password of c currently grants, or nil if
// it is not a password of the client's principal.
func (v *View) LoginOf(c *Client) *gatewayapi.Principal {
	login := v.Settings().logins[c.Password]
	if login == nil || login.Principal.Name != c.Principal {
		return nil
	}
	return &login.Principal
}

// Sees reports whether the password of c is valid and allows p.
func (v *View) Sees(c *Client, p *Proxy) bool {
	login := v.LoginOf(c)
	return login != nil && login.Matches(&p.Spec.Proxy)
}

// Proxy returns the proxy with that name, or nil.
func (v *View) Proxy(name string) *Proxy { return v.picker.proxies[name] }

// Instance returns the proxy with that name and ID, or nil if it is gone or has been replaced.
func (v *View) Instance(name, id string) *Proxy { return v.picker.instance(name, id) }

// Available counts the proxies that take new connections.
func (v *View) Available() int { return v.picker.available }

// Proxies yields all proxies in no particular order.
func (v *View) Proxies() iter.Seq[*Proxy] { return maps.Values(v.picker.proxies) }

// ClassOf returns the Class with the proxies that c may use. It is empty if the password of c is
// not valid any more.
func (v *View) ClassOf(c *Client) *Class {
	if login := v.LoginOf(c); login != nil {
		return v.picker.class(login, c)
	}
	return &Class{}
}

// Kinds yields the number of proxies of each Kind that the user name of c selects and its password
// allows, whether or not they are available.
func (v *View) Kinds(c *Client) iter.Seq2[Kind, int] {
	return func(yield func(Kind, int) bool) {
		if c.Pin != "" {
			if p := v.Proxy(c.Pin); p != nil && c.Wants(p) && v.Sees(c, p) {
				yield(p.kind(), 1)
			}
			return
		}

		for k, n := range v.ClassOf(c).kindCounts {
			isWanted := c.Session == "" || k.KeepsSessions
			if isWanted && !yield(k, n) {
				return
			}
		}
	}
}

// SiteOf returns the site.Site that governs host for the exits of a namespace.
func (v *View) SiteOf(namespace, host string) site.Site { return v.sites.Index().Find(namespace, host) }

// SiteAllows reports whether the Site of host in that namespace allows a tier.
func (v *View) SiteAllows(namespace, host string, tier policy.Tier) bool {
	if tier == 0 {
		return true
	}
	spec := v.SiteOf(namespace, host).Spec
	return spec == nil || !spec.BarredTiers.Has(tier)
}

// Describe returns e in the form that package blocks needs. A rotating proxy without a vendor's
// exit stands for a new exit.
func (v *View) Describe(e Exit) blocks.Exit {
	s := e.Proxy.Spec
	if e.Proxy.Rotation() != nil || e.Vendor != nil {
		return blocks.Exit{ID: e.ID(), Name: s.Name, Vendor: s.ID, Group: s.Group, Rotating: true}
	}

	return blocks.Exit{
		ID:          s.ID,
		Name:        s.Name,
		Group:       s.Group,
		GroupSize:   v.picker.groupSizes.Held(s.GroupKey),
		Joined:      e.Proxy.joined,
		Replaceable: s.InPool(),
	}
}
