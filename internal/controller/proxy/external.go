package proxy

import (
	"context"
	"errors"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// external reconciles an External Proxy, which describes a proxy server that the operator does not
// run. It calls no provider and sets no finalizer.
func (ps *pass) external(ctx context.Context) outcome {
	e := ps.p.Spec.Endpoint
	if e == nil {
		// The CRD schema requires spec.endpoint, but an object that was stored before that
		// validation existed can still lack it.
		ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonPermanentError, "spec.endpoint is missing")
		return report(ps.steady)
	}

	ps.p.Status.IP, ps.p.Status.Port, ps.p.Status.Scheme = e.Host, e.Port, e.Scheme
	if e.Scheme == v1alpha1.DefaultEndpointScheme {
		ps.p.Status.Scheme = ""
	}
	ps.setProvisioned(metav1.ConditionTrue, v1alpha1.ReasonExternalEndpoint,
		"the proxy is external and uses spec.endpoint")
	ps.explainSiteCA(e)
	if err := ps.resolveAuth(ctx); err != nil {
		var b *blockedError
		if !errors.As(err, &b) {
			return abort(err)
		}
		ps.setProvisioned(metav1.ConditionFalse, b.reason, b.message)
	}
	return report(ps.steady)
}

// explainSiteCA sets the Applied condition to False if spec.endpoint.siteCA cannot take effect, and
// otherwise removes the condition.
func (ps *pass) explainSiteCA(e *v1alpha1.Endpoint) {
	switch {
	case e.SiteCA != "" && !ps.r.AllowTenantTrust:
		ps.setCondition(v1alpha1.ConditionApplied, metav1.ConditionFalse, v1alpha1.ReasonTenantTrustNotAllowed,
			"spec.endpoint.siteCA has no effect without the operator's --inspect-allow-tenant-trust")
	case e.SiteCA != "" && !fleet.HasValidSiteCA(e):
		ps.setCondition(v1alpha1.ConditionApplied, metav1.ConditionFalse,
			v1alpha1.ReasonInvalidSiteCA, "spec.endpoint.siteCA contains no valid PEM certificate")
	default:
		meta.RemoveStatusCondition(&ps.p.Status.Conditions, v1alpha1.ConditionApplied)
	}
}
