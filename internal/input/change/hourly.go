package change

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// mostNamed bounds the pools and lists that a message names.
const mostNamed = 3

// Inventory has the pools and Proxies that Budgets can cover.
type Inventory struct {
	Pools   []*v1alpha1.ProxyPool
	Proxies []*v1alpha1.Proxy
}

func (s state) inventory() (all Inventory) {
	for _, o := range s {
		switch o := o.(type) {
		case *v1alpha1.ProxyPool:
			all.Pools = append(all.Pools, o)
		case *v1alpha1.Proxy:
			all.Proxies = append(all.Proxies, o)
		}
	}
	return all
}

// group is the proxies of one pool or list that a Budget covers, or a single Proxy.
type group struct {
	// name is a phrase such as "the pool de".
	name string
	size int
	// perHour is the hourly price of all of them together.
	perHour money.Amount
}

func (g group) with(n int, price *v1alpha1.Price) group {
	g.size += n
	if price != nil {
		each, _ := money.Parse(string(price.PerHour))
		g.perHour = g.perHour.Plus(times(each, n))
	}
	return g
}

// times multiplies without overflow.
func times(a money.Amount, n int) (product money.Amount) {
	for range n {
		product = product.Plus(a)
	}
	return product
}

// groupsOf returns the groups that b covers, the dearest by the hour first. It counts a pool that b
// covers as a whole with its wanted size, because its members may not exist yet. Of any other pool,
// it counts the members.
func (all Inventory) groupsOf(b *v1alpha1.Budget) []group {
	groups, isWhole := map[string]group{}, map[string]bool{}
	add := func(name string, n int, price *v1alpha1.Price) {
		groups[name] = cmp.Or(groups[name], group{name: name}).with(n, price)
	}

	for _, pool := range all.Pools {
		if pool.Namespace == b.Namespace && SelectedShare(b, pool) == 1 {
			isWhole[pool.Name] = true
			add("the pool "+pool.Name, wantedSize(pool), pool.Spec.Template.Spec.Price)
		}
	}

	for _, p := range all.Proxies {
		switch pool, source := p.PoolRef(), p.Spec.Attributes["source"]; {
		case p.Namespace != b.Namespace || !Selects(b, p.Spec.Attributes):
		case pool != nil && isWhole[pool.Name]:
		case pool != nil:
			add("the pool "+pool.Name, 1, p.Spec.Price)
		case source != "":
			add("the source "+string(source), 1, p.Spec.Price)
		default:
			add("the Proxy "+p.Name, 1, p.Spec.Price)
		}
	}

	return slices.SortedFunc(maps.Values(groups), func(a, b group) int {
		return cmp.Or(cmp.Compare(b.perHour, a.perHour), cmp.Compare(a.name, b.name))
	})
}

func wantedSize(pool *v1alpha1.ProxyPool) int {
	switch {
	case pool.Spec.Replicas != nil:
		return int(*pool.Spec.Replicas)
	case pool.Spec.Autoscaling != nil:
		return int(max(pool.Spec.Autoscaling.MinReplicas, pool.Status.DesiredReplicas))
	}
	return 0
}

// HourlyCost returns what the hourly prices of the proxies that b covers add up to, in the day or
// month that includes now.
func (all Inventory) HourlyCost(b *v1alpha1.Budget, now time.Time) (cost money.Amount) {
	for _, g := range all.groupsOf(b) {
		cost = cost.Plus(g.perHour)
	}
	start, end := budget.Period(b.Spec.Period).Around(now)
	return times(cost, int(end.Sub(start)/time.Hour))
}

// hourlyCostError says that the hourly prices alone exceed a Budget.
type hourlyCostError struct{ error }

// ExitCode is the exit code of epx for this error.
func (hourlyCostError) ExitCode() int { return 2 }

// checkHourlyCost refuses a limit on the cost that the hourly prices exceed by themselves. A limit of
// 0 passes, because it stops all traffic. The hourly prices belong to no principal, so they do not
// contradict a Budget for some principals.
func (all Inventory) checkHourlyCost(b *v1alpha1.Budget, now time.Time) error {
	limit, _ := money.Parse(string(b.Spec.MaxCost))
	cost := all.HourlyCost(b, now)
	if limit == 0 || cost <= limit || len(b.Spec.Principals) > 0 {
		return nil
	}

	given, period := pricing.LimitOf(&b.Spec), strings.ToLower(string(b.Spec.Period))
	return hourlyCostError{fmt.Errorf("the budget %s cannot hold at %s, because its proxies cost %s a %s by the hour, "+
		"which no Budget stops: %s. Raise the limit, choose other proxies with --attr or --pool (spec.selector), "+
		"or have fewer, as with a pool's --replicas", b.Name, &given, cost, period, describeSizes(all.groupsOf(b)))}
}

// describeSizes names the first groups that cost anything by the hour.
func describeSizes(groups []group) string {
	var sizes []string
	for _, g := range groups[:min(len(groups), mostNamed)] {
		noun := "proxies"
		if g.size == 1 {
			noun = "proxy"
		}
		if g.perHour > 0 {
			sizes = append(sizes, fmt.Sprintf("%s has %d %s for %s an hour", g.name, g.size, noun, g.perHour))
		}
	}
	return strings.Join(sizes, ", ")
}
