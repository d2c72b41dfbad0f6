package embedded

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// CoveredBy returns the proxies that b covers. It must be called before Start.
func (in *Inputs) CoveredBy(b *v1alpha1.Budget) (ofList, ofFiles []*v1alpha1.Proxy) {
	isOutside := func(p *v1alpha1.Proxy) bool {
		return p.Namespace != b.Namespace || !change.Selects(b, p.Spec.Attributes)
	}
	return slices.DeleteFunc(in.List.Proxies(), isOutside), slices.DeleteFunc(slices.Clone(in.Objects.Proxies), isOutside)
}

// HasSpentRunBudget reports whether there is a Budget for the whole run, and it is spent. The
// gateway reports its spending twice a second, and when it stops.
func (in *Instance) HasSpentRunBudget() bool {
	book := &in.engine.Budgets
	return slices.ContainsFunc(book.Budgets().All, func(spec *budget.Spec) bool {
		return spec.Period == budget.Run && book.IsSpentForGood(spec)
	})
}
