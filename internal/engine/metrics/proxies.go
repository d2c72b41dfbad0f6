package metrics

import (
	"slices"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// proxies is a collector that counts the Proxies of the fleet at each scrape, on standby replicas too.
type proxies struct{ store *fleet.Store }

func phaseDesc() *prometheus.Desc { return newDesc("proxies", "Proxies by phase.", "phase") }

func withheldDesc() *prometheus.Desc {
	return newDesc("proxies_withheld",
		"Proxies unavailable for leasing, by reason: deleting, draining, cordoned, not_provisioned, "+
			"credentials_unreadable, instance_gone, address_claimed_by_another_proxy, not_probed or unhealthy.", "reason")
}

func missingDesc() *prometheus.Desc {
	return newDesc("proxies_not_provisioned",
		"Managed Proxies that are not provisioned, by Provisioned condition reason.", "reason")
}

func namespaceDesc() *prometheus.Desc {
	return newDesc("namespace_proxies",
		"Proxies of each namespace, by state: available or failing. Those that are cordoned, draining or being deleted are not counted.",
		"namespace", "state")
}

// Describe implements prometheus.Collector.
func (proxies) Describe(out chan<- *prometheus.Desc) {
	out <- phaseDesc()
	out <- withheldDesc()
	out <- missingDesc()
	out <- namespaceDesc()
}

// Collect implements prometheus.Collector.
func (p proxies) Collect(out chan<- prometheus.Metric) {
	phases, withheld, missing := map[string]int{}, map[string]int{}, map[string]int{}
	for _, phase := range allPhases() {
		phases[string(phase)] = 0
	}

	for _, why := range fleet.WithheldAll() {
		withheld[labelValue(string(why))] = 0
	}

	namespaces := map[string]availability{}
	for _, proxy := range p.store.Select("", nil) {
		namespaces[proxy.Key.Namespace] = namespaces[proxy.Key.Namespace].with(proxy)
		phase := proxy.Phase
		if !slices.Contains(allPhases(), phase) { // no phase yet, or an unknown one, which must not become a label
			phase = v1alpha1.PhasePending
		}
		phases[string(phase)]++
		if why := proxy.Withheld(); why != fleet.WithheldNot {
			withheld[labelValue(string(why))]++
		}
		if proxy.Mode == v1alpha1.ModeManaged && !proxy.Provisioned {
			missing[missingReason(proxy.Missing)]++
		}
	}

	emit(out, phaseDesc(), phases)
	emit(out, withheldDesc(), withheld)
	emit(out, missingDesc(), missing)
	for namespace, n := range namespaces {
		out <- gaugeOf(namespaceDesc(), n.available, namespace, "available")
		out <- gaugeOf(namespaceDesc(), n.failing, namespace, "failing")
	}
}

// availability counts the Proxies that are meant to serve.
type availability struct{ available, failing int }

func (a availability) with(p *fleet.Proxy) availability {
	switch {
	case p.Deleting, p.Draining, p.Cordoned:
	case p.Withheld() == fleet.WithheldNot:
		a.available++
	default:
		a.failing++
	}
	return a
}

func emit(out chan<- prometheus.Metric, d *prometheus.Desc, counts map[string]int) {
	for label, n := range counts {
		out <- gaugeOf(d, n, label)
	}
}

// labelValue turns a phrase into a label value by replacing its spaces with underscores.
func labelValue(phrase string) string { return strings.ReplaceAll(phrase, " ", "_") }

func allPhases() []v1alpha1.Phase {
	return []v1alpha1.Phase{
		v1alpha1.PhasePending, v1alpha1.PhaseProvisioning, v1alpha1.PhaseReady,
		v1alpha1.PhaseUnhealthy, v1alpha1.PhaseFailed, v1alpha1.PhaseDeleting,
	}
}

// missingReason returns the label value for why a Proxy is not provisioned. Unknown reasons become
// "other", which bounds the values of the label.
func missingReason(reason string) string {
	switch reason {
	case "": // not reconciled yet
		return v1alpha1.ReasonProvisioning
	case v1alpha1.ReasonProvisioning, v1alpha1.ReasonDraining, v1alpha1.ReasonReplacing,
		v1alpha1.ReasonDeleting, v1alpha1.ReasonQuotaExceeded,
		v1alpha1.ReasonPermanentError, v1alpha1.ReasonConflict, v1alpha1.ReasonScopeMismatch,
		v1alpha1.ReasonCloudInitError, v1alpha1.ReasonAuthError,
		v1alpha1.ReasonOpenProxyRefused, v1alpha1.ReasonProviderNotConfigured,
		v1alpha1.ReasonProviderUnavailable, v1alpha1.ReasonUnobserved, v1alpha1.ReasonWriteRejected:
		return reason
	}
	return "other"
}

// RegisterManaged registers with r a gauge of the Managed Proxies that no provider manages. At
// every scrape, managed is called for each Managed Proxy with its namespace and spec.provider.
func RegisterManaged(r prometheus.Registerer, store *fleet.Store, managed func(namespace, provider string) bool) error {
	s := &set{r: r}
	s.value("proxies_unmanaged", "Managed Proxies whose provider is not configured or does not allow their namespace. Their "+
		"instances are not created, replaced or deleted.", func() float64 {
		n := 0
		for _, p := range store.Select("", nil) {
			if p.Mode == v1alpha1.ModeManaged && !managed(p.Key.Namespace, p.Provider) {
				n++
			}
		}
		return float64(n)
	})
	return s.err()
}
