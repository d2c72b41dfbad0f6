package importer

import (
	"context"
	"fmt"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/change"
)

// checkLosses rejects a plan that needs --force. size is the number of the source's Proxies, and
// given has the attributes of --attr.
func (c *cluster) checkLosses(ctx context.Context, p *plan, size int, given map[string]string) error {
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

	// A vendor can move an entry to another country, which must not stop the list's updates.
	isFromList := func(key string) bool {
		_, isFlag := given[key]
		return !isFlag
	}
	for _, u := range p.updateProxies {
		if err := change.CheckAttributes(budgets.Items, u.before, u.after, isFromList); err != nil {
			return invalidf("%w, or --force to lift the limit", err)
		}
	}
	return nil
}
