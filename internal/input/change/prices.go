package change

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
)

// NoPriceError says that a Budget limits a cost, but covers only free traffic.
type NoPriceError struct {
	budget *v1alpha1.Budget
	// covered has the names of its pools and Proxies.
	covered []string
}

func (e *NoPriceError) Error() string {
	return fmt.Sprintf("the budget %s would limit nothing, because it is a cost, and there is no price for the traffic of %s; "+
		"add --price-per-gb or --price-per-request (in a manifest, price.perGB or price.perRequest), "+
		"or limit the volume, as in 50G/%s (spec.maxBytes)",
		e.budget.Name, some(e.covered), strings.ToLower(string(e.budget.Spec.Period)))
}

// ExitCode is the exit code of epx for this error.
func (*NoPriceError) ExitCode() int { return 2 }

// CheckPrice returns a *NoPriceError if b would limit nothing with these Proxies.
func CheckPrice(b *v1alpha1.Budget, proxies []*v1alpha1.Proxy) error {
	s := state{}
	for _, p := range proxies {
		if p.Namespace == b.Namespace {
			s[Name(p)] = p
		}
	}
	return s.checkPrice(b)
}

// CheckPrices is CheckPrice for each Budget that the edits create or whose spec they change, with
// the pools and Proxies as they are after all edits. It also refuses a cost that their hourly prices
// exceed. It blocks while it lists them. A user who may not list them can still set a limit.
func CheckPrices(ctx context.Context, c Lister, edits ...Edit) error {
	byNamespace := groupByNamespace(edits)
	for _, namespace := range slices.Sorted(maps.Keys(byNamespace)) {
		edits := byNamespace[namespace]
		if !slices.ContainsFunc(edits, Edit.changesCostBudget) {
			continue
		}

		stored, err := load(ctx, c, namespace, edits)
		if apierrors.IsForbidden(err) {
			continue
		} else if err != nil {
			return err
		}

		after := stored.with(edits, func(e Edit) client.Object { return e.After })
		for _, e := range edits {
			if b, ok := e.After.(*v1alpha1.Budget); ok && e.changesCostBudget() {
				if err := errors.Join(after.inventory().checkHourlyCost(b, time.Now()), after.checkPrice(b)); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (e Edit) changesCostBudget() bool {
	before, existed := e.Before.(*v1alpha1.Budget)
	after, exists := e.After.(*v1alpha1.Budget)
	return exists && after.Spec.MaxCost != "" && (!existed || !equality.Semantic.DeepEqual(before.Spec, after.Spec))
}

// checkPrice accepts a limit of 0, because that also stops free traffic.
func (s state) checkPrice(b *v1alpha1.Budget) error {
	if limit, _ := money.Parse(string(b.Spec.MaxCost)); limit == 0 {
		return nil
	}

	covered := s.coveredBy(b)
	isPriced := func(c coverage) bool { return !c.unpriced }
	if len(covered) == 0 || slices.ContainsFunc(slices.Collect(maps.Values(covered)), isPriced) {
		return nil
	}
	return &NoPriceError{budget: b, covered: slices.Sorted(maps.Keys(covered))}
}
