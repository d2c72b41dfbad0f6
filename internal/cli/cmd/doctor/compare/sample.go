package compare

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/diagnosis"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// The bounds of a comparison. An exit gets at most three requests. A vendor has more samples,
// because its IDs differ more than a pool's addresses.
const (
	MaxGroups     = 8
	exitsPerGroup = 3
	idsPerVendor  = 5
)

// Fleet is what the operator knows about the proxies and one host.
type Fleet struct {
	// Host is canonical.
	Host                   string
	Available, Unavailable []client.Proxy
	// Cooldowns are those that apply to Host.
	Cooldowns []client.Cooldown
	Blocked   []client.BlockedGroup
	Paced     []client.PacedTarget
	// Sites is nil if epx cannot read them.
	Sites *site.Index
}

type groupKey struct{ namespace, id string }

type proxyKey struct{ namespace, name string }

func keyOf(p client.Proxy) groupKey { return groupKey{p.Namespace, cmp.Or(p.Group, "proxy/"+p.Name)} }

// Sample returns at most MaxGroups groups with the exits to try, the lowest tier first, and the
// number of groups that it has left out.
func Sample(f Fleet) (groups []Group, omitted int) {
	banned := map[proxyKey]bool{}
	for _, c := range f.Cooldowns {
		if c.Result == client.ResultBanned && c.Target != "" {
			banned[proxyKey{c.Namespace, c.Name}] = true
		}
	}

	members := map[groupKey][]client.Proxy{}
	for _, p := range f.Available {
		members[keyOf(p)] = append(members[keyOf(p)], p)
	}

	all := map[groupKey]Group{}
	for key, proxies := range members {
		all[key] = f.group(key, choose(proxies, banned), banned)
	}

	for _, p := range f.Unavailable {
		key := keyOf(p)
		if _, known := all[key]; !known {
			why := "no proxy is available: " + diagnosis.ProxyLabel(&p, path.Base) +
				" is " + cmp.Or(p.Unavailable, "unhealthy")
			all[key] = Group{
				Namespace:   key.namespace,
				ID:          key.id,
				Tier:        p.Tier,
				Exits:       []Exit{},
				unavailable: cmp.Or(p.Exhausted, why),
			}
		}
	}

	// Many single proxies must not displace a pool or a vendor.
	groups = slices.SortedFunc(maps.Values(all), func(a, b Group) int {
		return cmp.Or(cmp.Compare(min(len(b.Exits), 2), min(len(a.Exits), 2)), byTier(a, b))
	})
	groups = groups[:min(len(groups), MaxGroups)]
	slices.SortFunc(groups, byTier)
	return groups, len(all) - len(groups)
}

func byTier(a, b Group) int {
	return cmp.Or(cmp.Compare(a.Tier, b.Tier), strings.Compare(a.Namespace, b.Namespace), strings.Compare(a.ID, b.ID))
}

// choose includes a banned exit and one that is not, if there are both, because their difference
// shows a ban by address.
func choose(proxies []client.Proxy, banned map[proxyKey]bool) []client.Proxy {
	if len(proxies) == 1 && proxies[0].Rotating != nil {
		return slices.Repeat(proxies, idsPerVendor)
	}

	var fresh, cooling []client.Proxy
	for _, p := range proxies {
		if banned[proxyKey{p.Namespace, p.Name}] {
			cooling = append(cooling, p)
		} else {
			fresh = append(fresh, p)
		}
	}

	fresh = fresh[:min(len(fresh), exitsPerGroup-min(len(cooling), 1))]
	return slices.Concat(fresh, cooling[:min(len(cooling), exitsPerGroup-len(fresh))])
}

func (f Fleet) group(key groupKey, proxies []client.Proxy, banned map[proxyKey]bool) Group {
	governing := f.Sites.Find(key.namespace, f.Host)
	g := Group{Namespace: key.namespace, ID: key.id, Tier: proxies[0].Tier, spec: governing.Spec}
	if g.spec != nil {
		g.Site = g.spec.Name
	}

	for _, p := range proxies {
		g.Tier = min(g.Tier, p.Tier)
		g.Metered = g.Metered || strings.Trim(p.Price.PerGB+p.Price.PerRequest, "0.") != ""
		g.Exits = append(g.Exits, Exit{
			Proxy:   p.Name,
			Address: p.ExitAddress,
			Banned:  banned[proxyKey{p.Namespace, p.Name}],
		})
	}

	g.Blocked = slices.ContainsFunc(f.Blocked, func(b client.BlockedGroup) bool {
		return !b.ByVendor && b.Namespace == key.namespace && b.Group == key.id &&
			f.Sites.Find(b.Namespace, b.Target).Key == governing.Key
	})

	for _, p := range f.Paced {
		if p.Section == "" && p.Platform == "" && p.Namespace == key.namespace &&
			f.Sites.Find(p.Namespace, p.Target).Key == governing.Key {
			g.LearnedRate = p.LearnedPerExit
		}
	}
	return g
}

// Barred reports whether the Site's maxTier is known to keep requests from the group.
func (g *Group) Barred() bool {
	return g.spec != nil && g.spec.BarredTiers.Has(policy.Tier(g.Tier)) //nolint:gosec // tiers are 0 to 9
}
