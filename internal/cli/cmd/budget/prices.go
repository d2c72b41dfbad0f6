package budget

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// mostNamed bounds the pools and lists that a message names.
const mostNamed = 3

// inventory has the pools and Proxies that Budgets can cover.
type inventory struct {
	pools   v1alpha1.ProxyPoolList
	proxies v1alpha1.ProxyList
}

func listInventory(ctx context.Context, c change.Lister, options ...kube.ListOption) (all inventory, _ error) {
	if err := c.List(ctx, &all.pools, options...); err != nil {
		return all, err
	}
	return all, c.List(ctx, &all.proxies, options...)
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

// coverage is the groups that a Budget covers, the dearest by the hour first.
type coverage []group

// coveredBy counts a pool that b covers as a whole with its wanted size, because its members may not
// exist yet. Of any other pool, it counts the members.
func (all inventory) coveredBy(b *v1alpha1.Budget) coverage {
	groups, isWhole := map[string]group{}, map[string]bool{}
	add := func(name string, n int, price *v1alpha1.Price) {
		groups[name] = cmp.Or(groups[name], group{name: name}).with(n, price)
	}

	for i := range all.pools.Items {
		if pool := &all.pools.Items[i]; pool.Namespace == b.Namespace && change.SelectedShare(b, pool) == 1 {
			isWhole[pool.Name] = true
			add("the pool "+pool.Name, wantedSize(pool), pool.Spec.Template.Spec.Price)
		}
	}

	for i := range all.proxies.Items {
		p := &all.proxies.Items[i]
		switch pool, source := p.PoolRef(), p.Spec.Attributes["source"]; {
		case p.Namespace != b.Namespace || !change.Selects(b, p.Spec.Attributes):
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

// hourlyCost returns what the hourly prices add up to in the day or month that includes now.
func (c coverage) hourlyCost(period v1alpha1.BudgetPeriod, now time.Time) (cost money.Amount) {
	for _, g := range c {
		cost = cost.Plus(g.perHour)
	}
	start, end := budget.Period(period).Around(now)
	return times(cost, int(end.Sub(start)/time.Hour))
}

// checkHourlyCost refuses a limit on the cost that the hourly prices exceed by themselves. A limit of
// 0 passes, because it stops all traffic. The hourly prices belong to no principal, so they do not
// contradict a Budget for some principals.
func (c coverage) checkHourlyCost(b *v1alpha1.Budget, now time.Time) error {
	limit, _ := money.Parse(string(b.Spec.MaxCost))
	cost := c.hourlyCost(b.Spec.Period, now)
	if limit == 0 || cost <= limit || len(b.Spec.Principals) > 0 {
		return nil
	}

	given, period := pricing.LimitOf(&b.Spec), strings.ToLower(string(b.Spec.Period))
	return exit.Usagef("--limit %s cannot hold, because its proxies cost %s a %s by the hour, "+
		"which no Budget stops: %s. Raise the limit, choose other proxies with --attr or --pool, "+
		"or have fewer, as with a pool's --replicas.", &given, cost, period, c.describeSizes())
}

// describeSizes names the groups that cost the most by the hour.
func (c coverage) describeSizes() string {
	var sizes []string
	for _, g := range c[:min(len(c), mostNamed)] {
		if g.perHour > 0 {
			sizes = append(sizes,
				fmt.Sprintf("%s has %s for %s an hour", g.name, output.Counted(g.size, "proxy", "proxies"), g.perHour))
		}
	}
	return strings.Join(sizes, ", ")
}
