package providerhealth

import (
	"fmt"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// maxNames is the maximum number of backends that a message lists for each reason.
const maxNames = 5

func allReady(n int) string {
	if n == 1 {
		return "the backend is ready"
	}
	return fmt.Sprintf("all %d backends are ready", n)
}

// firstWarning returns the first warning of any backend as a suffix for allReady, or "" if there is
// no warning.
func firstWarning(targets []v1alpha1.ProviderTarget) string {
	for _, t := range targets {
		if strings.HasPrefix(t.Message, provider.WarningPrefix) {
			return "; " + t.Message
		}
	}
	return ""
}

// trouble describes one backend that is not ready.
func trouble(t v1alpha1.ProviderTarget) string {
	if t.Message == "" {
		return t.Target + ": " + t.Reason
	}
	return t.Target + ": " + t.Reason + ": " + t.Message
}

// troubles summarizes the backends that are not ready, grouped by reason. of is the total number of
// backends.
func troubles(down []v1alpha1.ProviderTarget, of int) string {
	switch {
	case of == 1:
		return trouble(down[0])
	case len(down) == 1:
		return fmt.Sprintf("1 of %d backends is not ready: %s", of, trouble(down[0]))
	}

	byReason, reasons := map[string][]string{}, []string{}
	for _, t := range down {
		if byReason[t.Reason] == nil {
			reasons = append(reasons, t.Reason)
		}
		byReason[t.Reason] = append(byReason[t.Reason], t.Target)
	}

	slices.Sort(reasons)
	parts := make([]string, 0, len(reasons))
	for _, r := range reasons {
		parts = append(parts, fmt.Sprintf("%s (%d): %s", r, len(byReason[r]), named(byReason[r])))
	}
	return fmt.Sprintf("%d of %d backends are not ready: %s", len(down), of, strings.Join(parts, "; "))
}

// named joins up to maxNames names and says how many more there are.
func named(names []string) string {
	if len(names) <= maxNames {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), len(names)-maxNames)
}
