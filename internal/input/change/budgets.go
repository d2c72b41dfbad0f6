package change

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// state has the Budgets, pools and Proxies of one namespace by their Name.
type state map[string]client.Object

// with returns a copy of s that has one side of each edit.
func (s state) with(edits []Edit, side func(Edit) client.Object) state {
	s = maps.Clone(s)
	for _, e := range edits {
		if o := side(e); o != nil {
			s[Name(o)] = o
		} else {
			delete(s, Name(e.object()))
		}
	}
	return s
}

// groupByNamespace returns the edits of Budgets, pools and Proxies.
func groupByNamespace(edits []Edit) map[string][]Edit {
	byNamespace := map[string][]Edit{}
	for _, e := range edits {
		switch e.object().(type) {
		case *v1alpha1.Budget, *v1alpha1.ProxyPool, *v1alpha1.Proxy:
			namespace := e.object().GetNamespace()
			byNamespace[namespace] = append(byNamespace[namespace], e)
		}
	}
	return byNamespace
}

func budgetWarnings(ctx context.Context, c Lister, edits []Edit) (warnings []string) {
	byNamespace := groupByNamespace(edits)
	for _, namespace := range slices.Sorted(maps.Keys(byNamespace)) {
		edits := byNamespace[namespace]
		stored, err := load(ctx, c, namespace, edits)
		if err != nil {
			warnings = append(warnings,
				"cannot tell whether a budget covers less, because the pools and proxies cannot be listed")
			continue
		}

		before := stored.with(edits, func(e Edit) client.Object { return e.Before })
		after := stored.with(edits, func(e Edit) client.Object { return e.After })
		for _, name := range slices.Sorted(maps.Keys(after)) {
			if _, ok := after[name].(*v1alpha1.Budget); ok {
				warnings = append(warnings, losses(name, before, after)...)
			}
		}
	}
	return warnings
}

// load lists the pools and Proxies only if there is a Budget, because there can be 10,000 of them.
func load(ctx context.Context, c Lister, namespace string, edits []Edit) (state, error) {
	s := state{}
	var budgets v1alpha1.BudgetList

	// The cluster may lack the kind, or the user the permission.
	_ = c.List(ctx, &budgets, client.InNamespace(namespace))
	editsBudget := slices.ContainsFunc(edits, func(e Edit) bool {
		_, ok := e.After.(*v1alpha1.Budget)
		return ok
	})
	if len(budgets.Items) == 0 && !editsBudget {
		return s, nil
	}

	var pools v1alpha1.ProxyPoolList
	var proxies v1alpha1.ProxyList
	err := errors.Join(c.List(ctx, &pools, client.InNamespace(namespace)),
		c.List(ctx, &proxies, client.InNamespace(namespace)))
	for _, b := range budgets.Items {
		s[Name(&b)] = &b
	}

	for _, p := range pools.Items {
		s[Name(&p)] = &p
	}
	for _, p := range proxies.Items {
		s[Name(&p)] = &p
	}
	return s, err
}

// losses says what the Budget of that name no longer limits.
func losses(name string, before, after state) (warnings []string) {
	warn := func(format string, args ...any) {
		warnings = append(warnings, "the "+name+" "+fmt.Sprintf(format, args...))
	}
	old, _ := before[name].(*v1alpha1.Budget)
	now, _ := after[name].(*v1alpha1.Budget)
	was, is := before.coveredBy(old), after.coveredBy(now)
	var unselected, unpriced []string

	for _, subject := range slices.Sorted(maps.Keys(was)) {
		if after[subject] != nil && is[subject].share < was[subject].share {
			unselected = append(unselected, subject)
		}
	}

	for _, subject := range slices.Sorted(maps.Keys(is)) {
		if is[subject].unpriced && !was[subject].unpriced {
			unpriced = append(unpriced, subject)
		}
	}

	if unselected != nil {
		warn("no longer covers %s", some(unselected))
	}
	if unpriced != nil {
		warn("limits a cost, so without a price per GB it does not count %s", some(unpriced))
	}
	if len(is) == 0 && (len(was) > 0 || old == nil || !maps.Equal(old.Spec.Selector, now.Spec.Selector)) {
		warn("covers no proxy")
	}

	if old == nil || len(now.Spec.Principals) == 0 {
		return warnings
	}

	dropped := slices.DeleteFunc(slices.Clone(old.Spec.Principals), func(p string) bool {
		return slices.Contains(now.Spec.Principals, p)
	})
	if len(old.Spec.Principals) == 0 {
		warn("now covers only the traffic of %s", some(now.Spec.Principals))
	} else if len(dropped) > 0 {
		warn("no longer covers the traffic of %s", some(dropped))
	}
	return warnings
}

// coverage is how a Budget applies to a pool or a Proxy.
type coverage struct {
	// share is the part of a pool's placements that the selector matches, and 1 for a Proxy.
	share float64
	// unpriced says that the Budget limits a cost and the traffic has no price.
	unpriced bool
}

// coveredBy returns what b covers, which is nothing if b is nil. A pool stands for its members,
// which follow a change only later.
func (s state) coveredBy(b *v1alpha1.Budget) map[string]coverage {
	if b == nil {
		return nil
	}

	covered := map[string]coverage{}
	for name, o := range s {
		var c coverage
		var price *v1alpha1.Price
		switch o := o.(type) {
		case *v1alpha1.ProxyPool:
			c.share = SelectedShare(b, o)
			price = o.Spec.Template.Spec.Price
		case *v1alpha1.Proxy:
			if o.PoolRef() == nil && Selects(b, o.Spec.Attributes) {
				c.share = 1
			}
			price = o.Spec.Price
		}

		if c.share > 0 {
			c.unpriced = b.Spec.MaxCost != "" && !pricing.IsMetered(price)
			covered[name] = c
		}
	}
	return covered
}

// SelectedShare returns the part of the placements of a pool in its namespace that b covers.
func SelectedShare(b *v1alpha1.Budget, pool *v1alpha1.ProxyPool) float64 {
	placements := pool.Spec.Placements
	if len(placements) == 0 {
		placements = []v1alpha1.PoolPlacement{{}}
	}

	selected := 0
	for _, p := range placements {
		attributes := map[string]v1alpha1.AttributeValue{v1alpha1.AttributePool: v1alpha1.AttributeValue(pool.Name)}
		maps.Copy(attributes, pool.Spec.Template.Spec.Attributes)
		maps.Copy(attributes, p.Attributes)
		if Selects(b, attributes) {
			selected++
		}
	}
	return float64(selected) / float64(len(placements))
}

// Selects reports whether b covers a proxy of its namespace that has these attributes.
func Selects(b *v1alpha1.Budget, attributes map[string]v1alpha1.AttributeValue) bool {
	for key, want := range b.Spec.Selector {
		if value, ok := attributes[key]; !ok || value != want {
			return false
		}
	}
	return true
}
