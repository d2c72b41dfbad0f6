package importer

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// checkLosses rejects a plan that needs --force. size is the number of the source's Proxies.
func (c *cluster) checkLosses(ctx context.Context, p *plan, size int) error {
	if len(p.deleteProxies)*2 > size {
		return fmt.Errorf("--prune would delete %d of the %d Proxies of source %s, which is more than half; nothing was changed. Check the list, then add --force",
			len(p.deleteProxies), size, p.source)
	}
	if len(p.updateProxies) == 0 {
		return nil
	}

	var budgets v1alpha1.BudgetList
	err := c.client.List(ctx, &budgets, client.InNamespace(c.namespace))
	if err != nil && !apierrors.IsForbidden(err) && !meta.IsNoMatchError(err) {
		return fmt.Errorf("listing Budgets: %w", err)
	}

	for _, b := range budgets.Items {
		for _, u := range p.updateProxies {
			if flags := u.missingFlags(&b); flags != nil {
				return invalidf("the budget %s would no longer cover the Proxy %s, which would lose an attribute; "+
					"nothing was changed. Add %s, or --force to lift the limit", b.Name, u.before.Name, strings.Join(flags, " "))
			}
		}
	}
	return nil
}

// missingFlags returns an --attr for each attribute that u removes, and by which b covers the Proxy.
// An attribute with another value is not missing, because a vendor can move an entry to another country.
func (u update) missingFlags(b *v1alpha1.Budget) (flags []string) {
	if !change.Selects(b, u.before.Spec.Attributes) {
		return nil
	}

	for _, key := range slices.Sorted(maps.Keys(b.Spec.Selector)) {
		if _, stays := u.after.Spec.Attributes[key]; !stays {
			flags = append(flags, fmt.Sprintf("--attr %s=%s", key, b.Spec.Selector[key]))
		}
	}
	return flags
}
