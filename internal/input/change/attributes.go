package change

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// CheckAttributes returns an error that names the --attr to pass, if a Proxy would leave one of the
// Budgets because an attribute goes or gets another value. mayChange can allow another value for a
// key, and can be nil.
func CheckAttributes(budgets []v1alpha1.Budget, before, after *v1alpha1.Proxy, mayChange func(key string) bool) error {
	for i := range budgets {
		b := &budgets[i]
		if !Selects(b, before.Spec.Attributes) {
			continue
		}

		var flags []string
		for _, key := range slices.Sorted(maps.Keys(b.Spec.Selector)) {
			value, stays := after.Spec.Attributes[key]
			if !stays || value != b.Spec.Selector[key] && (mayChange == nil || !mayChange(key)) {
				flags = append(flags, fmt.Sprintf("--attr %s=%s", key, b.Spec.Selector[key]))
			}
		}
		if flags != nil {
			return fmt.Errorf("the budget %s would no longer cover the Proxy %s, so nothing was changed; pass %s",
				b.Name, before.Name, strings.Join(flags, " "))
		}
	}
	return nil
}
