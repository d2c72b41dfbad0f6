package proxy

import (
	"context"
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// +kubebuilder:rbac:groups=crawl.example.com,resources=proxies,verbs=create

// leftToKubernetes reports whether err denies access to an instance that Kubernetes is certain to
// delete with the Proxy's namespace. The operator's RoleBinding goes with that namespace and cannot
// be created again, so waiting for access would block the namespace forever. A terminating
// namespace also admits no new objects, so a late Create cannot take effect.
func (ps *pass) leftToKubernetes(ctx context.Context, err error) bool {
	if !errors.Is(provider.Class(err), provider.ErrDenied) {
		return false
	}
	namespaced, ok := instrument.As[provider.Namespaced](ps.handle.Provider)
	if !ok || !namespaced.InNamespace(ps.p.Status.ProviderID, ps.p.Namespace) {
		return false
	}
	return ps.namespaceTerminating(ctx)
}

// namespaceTerminating reports whether the API server confirms that the Proxy's namespace is being
// deleted. The operator has no cluster-wide permission to read namespaces, so it sends a dry run of
// a creation, which such a namespace rejects with a typed cause.
func (ps *pass) namespaceTerminating(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	trial := &v1alpha1.Proxy{Namespace: ps.p.Namespace, Name: ps.p.Name}
	err := ps.r.Client.Create(ctx, trial, client.DryRunAll)
	return apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
}
