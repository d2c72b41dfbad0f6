package console

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// exitCounter counts the usable exits of sites. Proxies with the same exit address count once. It
// numbers the available proxies and their exits, which keeps a large fleet quick to count.
type exitCounter struct {
	// byKey has the number of each proxy by its namespace/name.
	byKey map[string]int
	// exitOf has the exit of each proxy.
	exitOf []int
	// sizes counts the proxies of each exit.
	sizes []int
	// cooling has the proxies in cooldown, by target.
	cooling map[string][]int
	members map[fleet.Group][]int
	// unpaid has the proxies that a Budget has stopped for all principals.
	unpaid []int
}

func newExitCounter(proxies []client.Proxy, cooldowns []client.Cooldown, budgets []budgetRow) *exitCounter {
	c := &exitCounter{
		byKey:   make(map[string]int, len(proxies)),
		cooling: map[string][]int{},
		members: map[fleet.Group][]int{},
	}
	byAddress, spent := make(map[string]int, len(proxies)), stopping(budgets)
	for i := range proxies {
		p := &proxies[i]
		if p.Unavailable != "" {
			continue
		}
		exit, known := byAddress[p.ExitAddress]
		if !known || p.ExitAddress == "" { // An unknown exit counts as one of its own.
			exit = len(c.sizes)
			c.sizes = append(c.sizes, 0)
			byAddress[p.ExitAddress] = exit
		}

		number, group := len(c.exitOf), groupOf(p)
		c.byKey[p.Namespace+"/"+p.Name] = number
		c.exitOf = append(c.exitOf, exit)
		c.sizes[exit]++
		c.members[group] = append(c.members[group], number)
		if covered(p, spent) {
			c.unpaid = append(c.unpaid, number)
		}
	}

	for _, cd := range cooldowns {
		if number, ok := c.byKey[cd.Namespace+"/"+cd.Name]; ok {
			c.cooling[cd.Target] = append(c.cooling[cd.Target], number)
		}
	}
	return c
}

// count fills in Usable and Exits, and returns rows.
func (c *exitCounter) count(rows []*siteRow) []*siteRow {
	left, seen := make([]int, len(c.sizes)), make([]bool, len(c.exitOf))
	for _, row := range rows {
		copy(left, c.sizes)
		clear(seen)
		row.Exits = len(c.sizes)
		row.Usable = row.Exits
		row.counted = true

		for _, proxy := range c.unusable(row) {
			if seen[proxy] {
				continue
			}

			seen[proxy] = true
			exit := c.exitOf[proxy]
			left[exit]--
			if left[exit] == 0 {
				row.Usable--
			}
		}
	}
	return rows
}

// unusable returns the proxies that the gateways would not pick for a site, some of them repeatedly.
func (c *exitCounter) unusable(row *siteRow) (proxies []int) {
	// The cooldowns on the page can be newer than the response of the gateways.
	for target := range (policy.Target{Host: row.Key}).Names() {
		proxies = append(proxies, c.cooling[target]...)
	}
	if row.Now.Exits != nil {
		return c.appendKeys(proxies, row.Now.Exits.Unusable)
	}

	// No gateway has been asked about the site, or none has responded, so their reports must do.
	for _, g := range row.Blocked {
		proxies = append(proxies, c.members[fleet.GroupWithID(g.Namespace, g.Group)]...)
	}
	return c.appendKeys(append(proxies, c.unpaid...), row.Now.PausedProxies)
}

func (c *exitCounter) appendKeys(proxies []int, keys []string) []int {
	for _, key := range keys {
		if number, ok := c.byKey[key]; ok {
			proxies = append(proxies, number)
		}
	}
	return proxies
}
