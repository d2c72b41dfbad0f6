// Package standing joins the operator's cooldowns with what the gateways say of their exits. Each view of
// an exit's standing with a site comes from here. It does no I/O.
package standing

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// Table has the available proxies that one principal may see. It numbers them and their exits, which keeps
// a large fleet quick to count. It ignores what it is told about any other proxy.
type Table struct {
	now     time.Time
	proxies []proxy
	byName  map[string]int
	// sizes counts the proxies of each exit.
	sizes     []int
	byAddress map[string]int
	// cooling has the proxies in cooldown, by target.
	cooling map[string][]int
	// told has, by host and proxy, the standings from the gateway that passes the proxy over most.
	told         map[string]map[int][]*gatewayapi.Standing
	hasNoGateway bool
}

type proxy struct {
	name, address, exitAddress string
	exit                       int
}

// NewTable returns an empty table.
func NewTable(now time.Time) *Table {
	return &Table{
		now: now, byName: map[string]int{}, byAddress: map[string]int{},
		cooling: map[string][]int{}, told: map[string]map[int][]*gatewayapi.Standing{},
	}
}

// AddProxy adds a proxy by its namespace/name. An unknown exit address counts as an exit of its own.
func (t *Table) AddProxy(name, address, exitAddress string) {
	exit, isKnown := t.byAddress[exitAddress]
	if !isKnown || exitAddress == "" {
		exit, t.sizes = len(t.sizes), append(t.sizes, 0)
		t.byAddress[exitAddress] = exit
	}
	t.sizes[exit]++
	t.byName[name] = len(t.proxies)
	t.proxies = append(t.proxies, proxy{name, address, exitAddress, exit})
}

// AddCooldown adds a cooldown of the operator.
func (t *Table) AddCooldown(name, target string) {
	if p, ok := t.byName[name]; ok {
		t.cooling[target] = append(t.cooling[target], p)
	}
}

// CooldownTargets returns the targets of those cooldowns, sorted.
func (t *Table) CooldownTargets() []string { return slices.Sorted(maps.Keys(t.cooling)) }

// AddGateway adds what one gateway says of a host.
func (t *Table) AddGateway(host string, standings []gatewayapi.Standing) {
	own := map[int][]*gatewayapi.Standing{}
	for i := range standings {
		for _, name := range standings[i].Proxies {
			if p, ok := t.byName[name]; ok && standings[i].Access.Severity() > 0 {
				own[p] = append(own[p], &standings[i])
			}
		}
	}

	if t.told[host] == nil {
		t.told[host] = map[int][]*gatewayapi.Standing{}
	}
	for p, all := range own {
		slices.SortFunc(all, worseFirst)
		if known := t.told[host][p]; known == nil || worseFirst(all[0], known[0]) < 0 {
			t.told[host][p] = all
		}
	}
}

func worseFirst(a, b *gatewayapi.Standing) int {
	switch {
	case a.OpenToOthers == b.OpenToOthers:
		return cmp.Or(b.Access.Severity()-a.Access.Severity(), cmp.Compare(a.Cause, b.Cause), cmp.Compare(a.Budget, b.Budget))
	case a.OpenToOthers:
		return 1
	}
	return -1
}

// ExpectNoGateway notes that no gateway is connected, so that nothing is missing from t.
func (t *Table) ExpectNoGateway() { t.hasNoGateway = true }

// HasGatewaysView reports whether a gateway has examined host.
func (t *Table) HasGatewaysView(host string) bool { return t.told[host] != nil && !t.hasNoGateway }

var inCooldown = gatewayapi.Standing{Access: gatewayapi.InCooldown, Cause: gatewayapi.SkipsForCooldown}

// decide sets, for each proxy that no principal can use for host, the standing that comes first in the
// gateway's table. It returns those proxies. deciding must have nil for every proxy.
func (t *Table) decide(host string, deciding []*gatewayapi.Standing) (closed []int) {
	add := func(p int, s *gatewayapi.Standing) {
		if deciding[p] == nil {
			closed = append(closed, p)
		}
		if deciding[p] == nil || s.Access.Severity() > deciding[p].Access.Severity() {
			deciding[p] = s
		}
	}

	for target := range (policy.Target{Host: host}).Names() {
		for _, p := range t.cooling[target] {
			add(p, &inCooldown)
		}
	}
	for p, all := range t.told[host] {
		if !all[0].OpenToOthers {
			add(p, all[0])
		}
	}
	for p, all := range t.told[gatewayapi.EveryHost] {
		if !all[0].OpenToOthers {
			add(p, all[0])
		}
	}
	return closed
}

// Exits returns the proxies that requests to host pass over.
func (t *Table) Exits(host string) *client.SiteExits {
	deciding := make([]*gatewayapi.Standing, len(t.proxies))
	closed := t.decide(host, deciding)
	exits := &client.SiteExits{Available: len(t.proxies), Usable: len(t.proxies) - len(closed), Causes: map[string]string{}}
	for _, p := range closed {
		exits.Causes[t.proxies[p].name] = string(deciding[p].Cause)
	}
	exits.Unusable = slices.Sorted(maps.Keys(exits.Causes))
	return exits
}

// Describe returns the standings at every site and at the hosts.
func (t *Table) Describe(hosts []string) (all client.Standings) {
	c := counter{Table: t, deciding: make([]*gatewayapi.Standing, len(t.proxies)), exits: make([]exitTally, len(t.sizes))}
	for _, host := range append([]string{gatewayapi.EveryHost}, hosts...) {
		closed := t.decide(host, c.deciding)
		all.Sites = append(all.Sites, c.count(host, closed))
		for p, standings := range t.told[host] {
			for _, s := range standings {
				if isHidden := c.deciding[p] == &inCooldown && s.Access != gatewayapi.Excluded; !isHidden {
					all.Proxies = append(all.Proxies, t.describe(t.proxies[p], host, s))
				}
			}
		}
		c.reset(closed)
	}

	severity := func(s *client.ProxyStanding) int { return gatewayapi.Access(s.Standing).Severity() }
	slices.SortStableFunc(all.Proxies, func(a, b client.ProxyStanding) int {
		return cmp.Or(cmp.Compare(a.Proxy, b.Proxy), severity(&b)-severity(&a), cmp.Compare(a.Target, b.Target))
	})
	return all
}

func (t *Table) describe(p proxy, host string, s *gatewayapi.Standing) client.ProxyStanding {
	described := client.ProxyStanding{
		Proxy: p.name, Address: p.address, ExitAddress: p.exitAddress, Target: host,
		Standing: string(s.Access), Cause: string(s.Cause),
		Budget: s.Budget, Principals: s.Principals, OpenToOthers: s.OpenToOthers,
	}
	if s.Left > 0 {
		described.Until = t.now.Add(s.Left.Duration()).UTC().Truncate(time.Second)
	}
	return described
}

// counter counts the exits of one site after another, in time that depends only on their closed proxies.
type counter struct {
	*Table
	deciding []*gatewayapi.Standing
	exits    []exitTally
}

// exitTally has the closed proxies of one exit. The exit stands as well as the best of its proxies.
type exitTally struct {
	closed int
	best   gatewayapi.Access
}

func (c *counter) count(host string, closed []int) client.SiteStanding {
	site := client.SiteStanding{Target: host, Exits: len(c.sizes), Unchecked: c.told[host] == nil && !c.hasNoGateway}
	counts := map[gatewayapi.Access]*int{
		gatewayapi.LastChoice: &site.LastChoices, gatewayapi.InCooldown: &site.InCooldown, gatewayapi.Excluded: &site.Excluded,
	}

	for _, p := range closed {
		exit, access := c.proxies[p].exit, c.deciding[p].Access
		tally := &c.exits[exit]
		if tally.closed == 0 || access.Severity() < tally.best.Severity() {
			tally.best = access
		}
		if tally.closed++; tally.closed == c.sizes[exit] {
			*counts[tally.best]++
		}
	}

	site.Usable = site.Exits - site.LastChoices - site.InCooldown - site.Excluded
	site.Unchecked = site.Unchecked && (site.Usable > 0 || host == gatewayapi.EveryHost)
	return site
}

// reset prepares c for the next site.
func (c *counter) reset(closed []int) {
	for _, p := range closed {
		c.deciding[p], c.exits[c.proxies[p].exit] = nil, exitTally{}
	}
}
