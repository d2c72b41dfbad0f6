package embedded

import (
	"errors"
	"fmt"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// CoveredBy returns the proxies that b covers. It must be called before Start.
func (in *Inputs) CoveredBy(b *v1alpha1.Budget) (ofList, ofFiles []*v1alpha1.Proxy) {
	isOutside := func(p *v1alpha1.Proxy) bool {
		return p.Namespace != b.Namespace || !change.Selects(b, p.Spec.Attributes)
	}
	return slices.DeleteFunc(in.List.Proxies(), isOutside), slices.DeleteFunc(slices.Clone(in.Objects.Proxies), isOutside)
}

// ErrLimitsNothing is in the error of CheckPrice.
var ErrLimitsNothing = errors.New("would limit nothing")

// CheckPrice rejects a Budget that limits a cost, but covers only free traffic. A limit of 0 stops
// that too. It must be called before Start.
func (in *Inputs) CheckPrice(b *v1alpha1.Budget) error {
	ofList, ofFiles := in.CoveredBy(b)
	covered := slices.Concat(ofList, ofFiles)
	isMetered := func(p *v1alpha1.Proxy) bool { return pricing.IsMetered(p.Spec.Price) }
	if cost, _ := money.Parse(string(b.Spec.MaxCost)); cost == 0 || len(covered) == 0 || slices.ContainsFunc(covered, isMetered) {
		return nil
	}

	remedy := "add --price-per-gb or --price-per-request"
	if len(ofList) == 0 {
		remedy = "set spec.price.perGB or spec.price.perRequest in the Proxy " + ofFiles[0].Name
	}
	return fmt.Errorf("the budget %s %w, because it is a cost, and none of its proxies has a price for traffic; "+
		"%s, or limit the volume with spec.maxBytes", b.Name, ErrLimitsNothing, remedy)
}

// HasSpentRunBudget reports whether there is a Budget for the whole run, and it is spent. The
// gateway reports its spending twice a second, and when it stops.
func (in *Instance) HasSpentRunBudget() bool {
	book := &in.engine.Budgets
	return slices.ContainsFunc(book.Budgets().All, func(spec *budget.Spec) bool {
		return spec.Period == budget.Run && book.IsSpentForGood(spec)
	})
}
