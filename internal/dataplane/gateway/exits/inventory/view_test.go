package inventory_test

import (
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
)

var (
	inGermany = gatewayapi.Filter{Selector: map[string]string{"country": "de"}}
	// The principal team may use every proxy, and local only those in Germany.
	teamLogin  = gatewayapi.Login{Digest: gatewayapi.Digest{1}, Principal: gatewayapi.Principal{Name: "team"}}
	localLogin = gatewayapi.Login{
		Digest: gatewayapi.Digest{2}, Principal: gatewayapi.Principal{Name: "local", Filter: inGermany},
	}
)

func (r *rig) setLogins(logins ...gatewayapi.Login) {
	r.update(gatewayapi.Update{Settings: &gatewayapi.Settings{Logins: logins}})
}

func (r *rig) put(proxies ...gatewayapi.Proxy) inventory.Changes {
	return r.Apply(&gatewayapi.Update{Epoch: epoch, Proxies: proxies}, false, r.now())
}

func clientOf(login gatewayapi.Login) inventory.Client {
	return inventory.Client{Principal: login.Principal.Name, Password: login.Digest}
}

func TestView_OffersAClientOnlyTheProxiesThatItWantsAndMaySee(t *testing.T) {
	german := gatewayapi.Proxy{Name: "german", ID: "german", Attributes: inGermany.Selector}
	// An endpoint without IDs changes its address by itself, so it cannot keep a session.
	endpoint := gatewayapi.Proxy{Name: "endpoint", ID: "endpoint", Rotating: &rotating.Spec{}}
	for name, c := range map[string]struct {
		login gatewayapi.Login
		ask   func(*inventory.Client)
		want  []string
	}{
		"all of them": {
			teamLogin, func(*inventory.Client) {}, []string{"capped", "endpoint", "german", "plain", "vendor"},
		},
		"those that keep a session": {
			teamLogin, func(c *inventory.Client) { c.Session = "s" },
			[]string{"capped", "german", "plain", "vendor"},
		},
		"those of a selector": {
			teamLogin, func(c *inventory.Client) { c.Filter, c.Selector = inGermany, "country=de" },
			[]string{"german"},
		},
		"those of its principal": {localLogin, func(*inventory.Client) {}, []string{"german"}},
		"the pinned one": {
			teamLogin, func(c *inventory.Client) { c.Pin = "plain" }, []string{"plain"},
		},
		"a pin gives no more rights": {localLogin, func(c *inventory.Client) { c.Pin = "plain" }, nil},
		"a pin beside a selector that excludes it": {
			teamLogin, func(c *inventory.Client) { c.Pin, c.Filter = "plain", inGermany }, nil,
		},
		"none with another principal's password": {
			teamLogin, func(c *inventory.Client) { c.Principal = "local" }, nil,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r, client := newRig(t), clientOf(c.login)
			r.setLogins(teamLogin, localLogin)
			r.put(german, endpoint)
			c.ask(&client)
			offered := slices.DeleteFunc([]string{
				"capped", "endpoint", "german", "plain", "vendor",
			}, func(name string) bool {
				p := r.View.Proxy(name)
				return !client.Wants(p) || !r.View.Sees(&client, p)
			})
			r.want("offered", offered, c.want...)

			counted := 0
			for _, n := range r.View.Kinds(&client) {
				counted += n
			}

			if counted != len(c.want) {
				t.Errorf("the kinds have %d proxies, want %d", counted, len(c.want))
			}
		})
	}
}

func TestView_IsSharedOnlyAmongSeveralPrincipals(t *testing.T) {
	r, nextToken := newRig(t), teamLogin
	nextToken.Digest = gatewayapi.Digest{3}
	r.setLogins(teamLogin, nextToken)
	if r.View.Settings().Shared {
		t.Error("a principal with two tokens shares the gateway with itself")
	}

	r.setLogins(teamLogin, localLogin, nextToken)
	if !r.View.Settings().Shared {
		t.Error("two principals do not share the gateway")
	}
}

func TestView_ServesWithoutTheOperatorOnlyForMaxStale(t *testing.T) {
	r := newRig(t)
	if inventory.New(inventory.Options{MaxStale: maxStale}).View.IsFresh(r.now()) {
		t.Error("a view is fresh before its first snapshot")
	}
	r.View.Disconnect()
	if !r.View.IsFresh(r.now().Add(maxStale)) || r.View.IsFresh(r.now().Add(maxStale+time.Second)) {
		t.Errorf("the view does not last %v", maxStale)
	}
}

func TestView_OffersNoTierAboveTheMaxTierOfASite(t *testing.T) {
	r, client := newRig(t), clientOf(teamLogin)
	r.setLogins(teamLogin)
	r.put(gatewayapi.Proxy{Name: "metered", ID: "metered", Available: true, Tier: 1}, gatewayapi.Proxy{
		Name: "unblocker", ID: "unblocker", Available: true, Tier: 2,
	})
	r.sites.Set(site.NewIndex([]*site.Spec{
		{Namespace: "ns", Name: "shop", Hosts: []string{"shop.test"}, BarredTiers: policy.Above(1)},
	}))
	if !r.View.SiteAllows("ns", "shop.test", 1) || r.View.SiteAllows("ns", "shop.test", 2) {
		t.Error("the Site does not allow exactly the tiers up to 1")
	}

	var members []string
	for p := range r.View.ClassOf(&client).Members(policy.Above(1)) {
		members = append(members, p.Spec.Name)
	}
	r.want("the members above tier 1", members, "unblocker")
}

func TestView_NamesAnExhaustedAccountUntilItsProxyIsRemoved(t *testing.T) {
	r, client := newRig(t), clientOf(teamLogin)
	r.setLogins(teamLogin)
	exhausted := func() (names []string) {
		for p := range r.View.ClassOf(&client).Exhausted() {
			names = append(names, p.Spec.Name)
		}
		return names
	}

	r.put(gatewayapi.Proxy{Name: "empty", ID: "empty", Exhausted: "no traffic left"})
	r.want("exhausted", exhausted(), "empty")
	r.update(gatewayapi.Update{Removed: []string{"empty"}})
	r.want("exhausted after the removal", exhausted())
}
