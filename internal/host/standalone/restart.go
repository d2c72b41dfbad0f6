package standalone

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/embedded"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/pricing"
)

// ErrDropsBudget is in the error of a start of epx serve that would lift a limit of the last one.
var ErrDropsBudget = errors.New("this start would lift a limit of the last one")

// checkRestart refuses inputs that lack a flag on which a Budget of the last start depends, and a new
// Budget of a file that would limit nothing.
func (d Dir) checkRestart(inputs *embedded.Inputs) error {
	last, err := d.Loaded()
	if err != nil {
		return fmt.Errorf("cannot tell whether %w: %w", ErrDropsBudget, err)
	}

	if lacks := slices.Concat(last.lostBudgets(inputs), last.lostPrices(inputs)); len(lacks) > 0 {
		return fmt.Errorf("%w:\n  %s", ErrDropsBudget, strings.Join(lacks, "\n  "))
	}

	proxies := inputs.Proxies()
	for _, b := range inputs.Objects.Budgets {
		origin := embedded.Origin{Kind: v1alpha1.KindBudget, Namespace: b.Namespace, Name: b.Name}
		if inputs.Objects.IsInAFile(origin) && !slices.ContainsFunc(last.Objects, origin.SameObject) {
			if err := change.CheckPrice(b, proxies); err != nil {
				return err
			}
		}
	}
	return nil
}

// lostBudgets names the flags without which a Budget of l is missing, or is left behind in another
// namespace. A Budget that has gone from a file that is still given was deleted on purpose.
func (l Loaded) lostBudgets(inputs *embedded.Inputs) (lacks []string) {
	for _, before := range l.Objects {
		if before.Kind != v1alpha1.KindBudget {
			continue
		}

		switch {
		case before.Namespace == l.Namespace && inputs.Namespace != l.Namespace:
			lacks = append(lacks, fmt.Sprintf("the budget %s has counted in the namespace %s; add --namespace %[2]s",
				before.Name, l.Namespace))
		case before.File != "" && !inputs.Objects.IsInAFile(before) && !isGiven(inputs.Sources, before.File):
			lacks = append(lacks, fmt.Sprintf("the budget %s is missing; add -f %s", before.Name, before.File))
		}
	}
	return lacks
}

// isGiven reports whether -f names the file at an absolute path, or its directory.
func isGiven(sources []embedded.Source, path string) bool {
	return slices.ContainsFunc(sources, func(s embedded.Source) bool {
		return absolute(s.Path) == path || s.IsDirectory && absolute(s.Path) == filepath.Dir(path)
	})
}

// lostPrices names the prices that the list had in l and now lacks, if a Budget counts by them. Other
// proxies have their prices in their own files, so no forgotten flag makes them free.
func (l Loaded) lostPrices(inputs *embedded.Inputs) (lacks []string) {
	i := slices.IndexFunc(inputs.Objects.Budgets, func(b *v1alpha1.Budget) bool {
		return b.Spec.MaxCost != "" && embedded.CoversAny(b, inputs.List.Proxies())
	})
	if i < 0 {
		return nil
	}

	isFree := func(amount v1alpha1.Amount) bool { return !pricing.Flags{PerGB: amount}.Metered() }
	now := listPrice(inputs)
	for _, price := range []struct {
		flag        string
		before, now v1alpha1.Amount
	}{
		{"--price-per-gb", l.ListPrice.PerGB, now.PerGB},
		{"--price-per-request", l.ListPrice.PerRequest, now.PerRequest},
	} {
		if isFree(price.now) && !isFree(price.before) {
			lacks = append(lacks, fmt.Sprintf("the budget %s counts by the price of the list; add %s %s",
				inputs.Objects.Budgets[i].Name, price.flag, price.before))
		}
	}
	return lacks
}

// listPrice returns the price that the flags give to all proxies of the list.
func listPrice(inputs *embedded.Inputs) v1alpha1.Price {
	if proxies := inputs.List.Proxies(); len(proxies) > 0 && proxies[0].Spec.Price != nil {
		return *proxies[0].Spec.Price
	}
	return v1alpha1.Price{}
}
