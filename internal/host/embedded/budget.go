package embedded

import (
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
)

// HasSpentRunBudget reports whether there is a Budget for the whole run, and it is spent. The
// gateway reports its spending twice a second, and when it stops.
func (in *Instance) HasSpentRunBudget() bool {
	book := &in.engine.Budgets
	return slices.ContainsFunc(book.Budgets().All, func(spec *budget.Spec) bool {
		return spec.Period == budget.Run && book.IsSpentForGood(spec)
	})
}
