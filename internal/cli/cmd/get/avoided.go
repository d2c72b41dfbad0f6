package get

import (
	"cmp"
	"context"
	"errors"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/factory"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// rejectionCauses are the causes for skipping a proxy that follow from a site's rejections.
var rejectionCauses = []gatewayapi.SkipCause{gatewayapi.SkipsRefused, gatewayapi.SkipsPaused, gatewayapi.SkipsResting}

// readAvoided returns the exits that gateways avoid for target, or for any site if that is empty, with
// or without a cooldown. After an error, it returns those that it could read.
func readAvoided(ctx context.Context, o *CooldownsOptions, c *factory.API, target string) (items []cooldownItem, _ error) {
	activity, activityErr := c.Activity(ctx, client.ActivityQuery{Site: target, Exits: true})
	remembered, memoryErr := c.Memory(ctx, time.Time{})
	items = avoidedIn(activity.Rows, remembered)

	items = slices.DeleteFunc(items, func(item cooldownItem) bool {
		isForeign := o.Namespace() != "" && !strings.HasPrefix(item.Proxy, o.Namespace()+"/")
		return isForeign || target != "" && !item.appliesTo(target)
	})
	return items, errors.Join(activityErr, memoryErr, addAddresses(ctx, c, items))
}

// avoidedIn returns one item for each proxy and site, in their order. What a gateway does now takes
// precedence over the memory.
func avoidedIn(rows []client.ActivityRow, remembered []client.RememberedSite) (items []cooldownItem) {
	add := func(proxy, host string, cause gatewayapi.SkipCause) {
		if slices.Contains(rejectionCauses, cause) {
			items = append(items, cooldownItem{Proxy: proxy, Target: host, Result: string(cause)})
		}
	}
	for _, row := range rows {
		for proxy, cause := range cmp.Or(row.Exits, &client.SiteExits{}).Causes {
			add(proxy, row.Key, gatewayapi.SkipCause(cause))
		}
		for _, proxy := range row.PausedProxies {
			add(proxy, row.Key, gatewayapi.SkipsPaused)
		}
	}
	for _, site := range remembered {
		for _, p := range site.Refused {
			add(p.Proxy, site.Target, gatewayapi.SkipsRefused)
		}
	}

	compare := func(a, b cooldownItem) int {
		return cmp.Or(cmp.Compare(a.Proxy, b.Proxy), cmp.Compare(a.Target, b.Target))
	}
	slices.SortStableFunc(items, compare)
	return slices.CompactFunc(items, func(a, b cooldownItem) bool { return compare(a, b) == 0 })
}

func addAddresses(ctx context.Context, c *factory.API, items []cooldownItem) error {
	if len(items) == 0 {
		return nil
	}
	proxies, err := factory.Collect(c.Proxies(ctx, client.ListOptions{}))
	byName := map[string]*client.Proxy{}
	for i, p := range proxies {
		byName[p.Namespace+"/"+p.Name] = &proxies[i]
	}

	for i, item := range items {
		if p := byName[item.Proxy]; p != nil && p.IP != "" {
			items[i].Address, items[i].ExitAddress = net.JoinHostPort(p.IP, strconv.Itoa(p.Port)), p.ExitAddress
		}
	}
	return err
}

// withoutListed removes the items of avoided that one of cooldowns covers.
func withoutListed(avoided, cooldowns []cooldownItem) []cooldownItem {
	byProxy := map[string][]cooldownItem{}
	for _, cd := range cooldowns {
		byProxy[cd.Proxy] = append(byProxy[cd.Proxy], cd)
	}
	return slices.DeleteFunc(avoided, func(item cooldownItem) bool {
		return slices.ContainsFunc(byProxy[item.Proxy], func(cd cooldownItem) bool { return cd.appliesTo(item.Target) })
	})
}

func (cd cooldownItem) appliesTo(host string) bool {
	return policy.Target{Host: host}.CoveredBy(cd.Target)
}
