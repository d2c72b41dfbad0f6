package proxy

import (
	"context"
	"errors"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// external represents a proxy that exists elsewhere. No backend is asked and no finalizer set.
func (ps *pass) external(ctx context.Context) outcome {
	e := ps.p.Spec.Endpoint
	if e == nil {
		// The schema forbids it; an object stored before a rule was made can still look so.
		ps.provisioned(metav1.ConditionFalse, v1alpha1.ReasonPermanentError, "spec.endpoint is missing")
		return report(ps.steady)
	}
	ps.p.Status.IP, ps.p.Status.Port, ps.p.Status.Scheme = e.Host, e.Port, e.Scheme
	if e.Scheme == v1alpha1.DefaultEndpointScheme {
		ps.p.Status.Scheme = ""
	}
	ps.provisioned(metav1.ConditionTrue, v1alpha1.ReasonExternalEndpoint, "the proxy is external and uses spec.endpoint")
	if err := ps.resolveAuth(ctx); err != nil {
		var b *blockedError
		if !errors.As(err, &b) {
			return abort(err)
		}
		ps.provisioned(metav1.ConditionFalse, b.reason, b.message)
	}
	return report(ps.steady)
}
