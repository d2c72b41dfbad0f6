package gateway_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// A routingCase has a fleet of a and b in Germany and c in France. a and b share an exit if twins
// is set.
type routingCase struct {
	twins, cordonA bool
	// cooldownOfA lists the targets of the cooldowns of a, which follow from result. The default is
	// a ban.
	cooldownOfA []string
	result      client.Result
	// busy lists the proxies that already have a user, once for each.
	busy []string

	host, country string
	// want lists the proxies that as many requests as it has entries get, in any order, while each
	// keeps its proxy. It is "none" if the request is rejected.
	want string
}

func routingCases() map[string]routingCase {
	shop := []string{"shop.test"}
	return map[string]routingCase{
		"requests are spread evenly":   {host: "shop.test", want: "a a b b c c"},
		"the selector applies":         {host: "shop.test", country: "de", want: "a a b b"},
		"a selector can match nothing": {host: "shop.test", country: "us", want: "none"},
		"the lowest load wins": {
			busy: []string{"a", "a", "b", "c", "c"}, host: "shop.test", want: "b",
		},
		"a cordoned proxy gets nothing": {cordonA: true, host: "shop.test", want: "b b c c"},
		"a ban covers its target":       {cooldownOfA: shop, host: "shop.test", want: "b b c c"},
		"a ban covers subdomains":       {cooldownOfA: shop, host: "img.www.shop.test", want: "b b c c"},
		"a rate limit covers subdomains": {
			cooldownOfA: shop, result: client.ResultRateLimited, host: "www.shop.test", want: "b b c c",
		},
		"a ban does not cover the parent domain": {
			cooldownOfA: []string{"www.shop.test"}, host: "shop.test", want: "a b c",
		},
		"a ban does not cover a sibling": {
			cooldownOfA: []string{"www.shop.test"}, host: "api.shop.test", want: "a b c",
		},
		"a ban does not cover a longer label":      {cooldownOfA: shop, host: "myshop.test", want: "a b c"},
		"a ban without a target covers every site": {cooldownOfA: []string{""}, host: "news.test", want: "b b c c"},
		"a ban covers an address": {
			cooldownOfA: []string{"203.0.113.7"}, host: "203.0.113.7", want: "b b c c",
		},
		"a ban follows the exit": {
			twins: true, cooldownOfA: shop, host: "www.shop.test", want: "c c c",
		},
		"a ban outweighs the load": {
			cooldownOfA: shop, busy: []string{"b", "b"}, host: "www.shop.test", country: "de", want: "b b",
		},
		"a ban of every matching exit leaves no way": {
			twins: true, cooldownOfA: shop, host: "www.shop.test", country: "de", want: "none",
		},
	}
}

// A chooser gets a proxy for host, keeps it, and returns its name or "". The attribute is left out
// if its value is empty.
type chooser func(g *replica, host, attribute, value string) string

func chooseByLease(g *replica, host, attribute, value string) string {
	req := client.Request{Target: host}
	if value != "" {
		req.Selector = map[string]string{attribute: value}
	}

	l, err := g.client.Acquire(g.Context(), req)
	if err != nil {
		return ""
	}
	return l.Proxy().Name
}

func chooseByTunnel(g *replica, host, attribute, value string) string {
	return g.connect(host, selecting(attribute, value)).proxy
}

func chooseBySession(g *replica, host, attribute, value string) string {
	return g.connect(host, fmt.Sprint(selecting(attribute, value), ",session=", g.ledger.Live())).proxy
}

func selecting(attribute, value string) string {
	if value == "" {
		return ",wait=0"
	}
	return ",wait=0," + attribute + "=" + value
}

func TestPolicy_LeasesTunnelsAndSessionsFollowTheSameRules(t *testing.T) {
	t.Parallel()
	for way, choose := range map[string]chooser{
		"lease": chooseByLease, "tunnel": chooseByTunnel, "session": chooseBySession,
	} {
		for name, c := range routingCases() {
			t.Run(way+"/"+name, func(t *testing.T) {
				g := c.prepare(newRig(t))
				for _, proxy := range c.busy {
					g.want("the earlier user", choose(g, "news.test", "name", proxy), proxy)
				}

				var got []string
				for range strings.FieldsSeq(c.want) {
					got = append(got, cmp.Or(choose(g, c.host, "country", c.country), "none"))
				}
				slices.Sort(got)
				g.want("the proxies", strings.Join(got, " "), c.want)
			})
		}
	}
}

func (c routingCase) prepare(r *rig) *replica {
	for name, country := range map[string]string{"a": "de", "b": "de", "c": "fr"} {
		r.addProxy(name, func(p *fleet.Proxy) {
			p.Attributes["country"] = country
			p.Cordoned = c.cordonA && name == "a"
			if c.twins && country == "de" {
				p.ExitAddress = "198.51.100.7"
			}
		})
	}

	for _, target := range c.cooldownOfA {
		r.must(r.client.ReportProxy(r.Context(), "ns", "a", client.Report{
			Result: cmp.Or(c.result, client.ResultBanned), Target: target,
		}))
	}
	return r.startGateway()
}
