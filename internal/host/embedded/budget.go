package embedded

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// Proxies returns those of the list and of the files. It must be called before Start.
func (in *Inputs) Proxies() []*v1alpha1.Proxy {
	return append(in.List.Proxies(), in.Objects.Proxies...)
}

// CoversAny reports whether b covers one of the proxies.
func CoversAny(b *v1alpha1.Budget, proxies []*v1alpha1.Proxy) bool {
	return slices.ContainsFunc(proxies, func(p *v1alpha1.Proxy) bool {
		return p.Namespace == b.Namespace && change.Selects(b, p.Spec.Attributes)
	})
}

// CheckBudgets rejects the Budgets of a single run if one limits a cost without a price, or if none
// of those in files covers a proxy. It must be called before Start.
func (in *Inputs) CheckBudgets() error {
	proxies, budgets := in.Proxies(), in.Objects.Budgets
	for _, b := range budgets {
		if err := change.CheckPrice(b, proxies); err != nil {
			return err
		}
	}

	// The Budget of --budget covers every proxy, and would hide a mistyped selector.
	budgets = slices.DeleteFunc(slices.Clone(budgets), func(b *v1alpha1.Budget) bool { return b.Name == budget.RunName })

	// A run without proxies gets a better error later.
	if len(budgets) == 0 || len(proxies) == 0 ||
		slices.ContainsFunc(budgets, func(b *v1alpha1.Budget) bool { return CoversAny(b, proxies) }) {
		return nil
	}

	var selections []string
	hint := ""
	for _, b := range budgets {
		selector := labels.Set{}
		for key, value := range b.Spec.Selector {
			selector[key] = string(value)
		}
		if selector.Has(policy.Country) {
			hint = "; a Budget matches only a stated country, and not an observed one or a vendor's choice"
		}
		selections = append(selections, fmt.Sprintf("the budget %s selects %s in the namespace %s",
			b.Name, cmp.Or(selector.String(), "all proxies"), b.Namespace))
	}
	return fmt.Errorf("no Budget of -f covers a proxy, so they would limit nothing: %s; correct spec.selector or the namespace%s",
		strings.Join(selections, ", and "), hint)
}

// HasSpentRunBudget reports whether there is a Budget for the whole run, and it is spent. The
// gateway reports its spending twice a second, and when it stops.
func (in *Instance) HasSpentRunBudget() bool {
	book := &in.engine.Budgets
	return slices.ContainsFunc(book.Budgets().All, func(spec *budget.Spec) bool {
		return spec.Period == budget.Run && book.IsSpentForGood(spec)
	})
}
