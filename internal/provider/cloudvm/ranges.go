package cloudvm

import (
	"context"
	"errors"
	"fmt"
	"net/netip"

	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// RangesWarning returns a text for TargetStatus.Warn if the networks of a firewall block look like
// a mistake, and "" otherwise. At most one of the lists is set. internal means that clients connect
// to the machines' private addresses.
func RangesWarning(sourceRanges, existingSourceRanges []netip.Prefix, internal bool) string {
	key, networks := "firewall.sourceRanges", sourceRanges
	if len(existingSourceRanges) > 0 {
		key, networks = "firewall.existingSourceRanges", existingSourceRanges
	}

	err := provider.CheckPublicClients(networks)
	if err == nil || internal && errors.Is(err, provider.ErrOnlyPrivateRanges) {
		return ""
	}
	return fmt.Sprintf("%s: %v; list the addresses from which the crawlers, the gateways and the operator connect",
		key, err)
}

// LogWarning logs a warning about the configuration of the named provider. It does nothing if text
// is empty.
func LogWarning(ctx context.Context, name, text string) {
	if text != "" {
		logf.FromContext(ctx).Info("WARNING: "+text, "provider", name)
	}
}

func (f Firewall) warning() string {
	return RangesWarning(f.SourceRanges, f.ExistingSourceRanges, false)
}
