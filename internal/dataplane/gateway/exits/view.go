package exits

import (
	"iter"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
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

	logins map[gatewayapi.Digest]*gatewayapi.Principal
	// shared says that the logins belong to more than one principal.
	shared bool
	// maxTTL bounds sessions, and cooldown is how long a ban lasts by default.
	maxTTL, cooldown time.Duration
	hasAuthority     bool
}

func newView(o Options) *view {
	return &view{sites: o.Sites, maxStale: o.MaxStale, picker: newPicker(), cooldowns: cooldowns{}, changed: make(chan struct{})}
}

func (v *view) fresh(now time.Time) bool {
	return !v.stopped && (v.connected || !v.heard.IsZero() && now.Sub(v.heard) <= v.maxStale)
}

// announce wakes the requests that wait for a change.
func (v *view) announce() {
	close(v.changed)
	v.changed = make(chan struct{})
}

func (v *view) setSettings(s *gatewayapi.Settings) {
	v.maxTTL = s.MaxTTL.Duration()
	v.cooldown = s.Cooldown.Duration()
	v.hasAuthority = s.Authority != ""
	v.logins = make(map[gatewayapi.Digest]*gatewayapi.Principal, len(s.Logins))
	v.shared = false
	for _, login := range s.Logins {
		v.shared = v.shared || login.Principal.Name != s.Logins[0].Principal.Name
		v.logins[login.Digest] = &login.Principal
	}
	v.picker.forgetClasses()
}

// loginOf returns what the password of c currently stands for, or nil if it is not one of the client's principal.
func (v *view) loginOf(c *Client) *gatewayapi.Principal {
	login := v.logins[c.Password]
	if login == nil || login.Name != c.Principal {
		return nil
	}
	return login
}

// sees reports whether the password of c is valid and allows p.
func (v *view) sees(c *Client, p *proxy) bool {
	login := v.loginOf(c)
	return login != nil && login.Matches(&p.spec.Proxy)
}

// classOf returns the class of c, or nil if its password is not valid any more.
func (v *view) classOf(c *Client) *class {
	login := v.loginOf(c)
	if login == nil {
		return nil
	}
	return v.picker.class(login, c)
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
		matching := v.classOf(c)
		if matching == nil {
			return
		}
		for k, n := range matching.census {
			if (c.Session == "" || k.keepsSessions) && !yield(k, n) {
				return
			}
		}
	}
}

// siteOf returns what governs host for the exits of a namespace.
func (v *view) siteOf(namespace, host string) site.Site { return v.sites.Index().Find(namespace, host) }

// siteAllows reports whether the Site of host in that namespace allows the tier.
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
