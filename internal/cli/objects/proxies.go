package objects

import (
	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/progress"
)

// WhyNotReady returns the reason and message of a Proxy's Ready condition.
func WhyNotReady(p *v1alpha1.Proxy) string {
	c := progress.Readiness(p)
	if c == nil {
		return "the operator has not seen it yet"
	}
	return c.Reason + ": " + c.Message
}

// HasInstance reports whether p has an instance, or has requested one that may still appear.
func HasInstance(p *v1alpha1.Proxy) bool { return p.Status.Instance != nil && !refused(p.Status.Latch) }

// refused reports whether the provider has rejected the latest request for an instance. After a
// transient error, one may still appear.
func refused(l *v1alpha1.Latch) bool {
	return l != nil && l.NextRetryTime != nil && l.Reason != v1alpha1.ReasonProvisioning
}
