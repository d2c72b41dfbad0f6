package sitestatus

import (
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site/siteobject"
)

// Omission is a part of a Site's spec that has no effect.
type Omission struct{ reason, message string }

// UnverifiedHosts returns the hosts of s whose TLS certificates gateways do not verify. If s asks
// to skip verification for more hosts than these, the omissions say why that has no effect.
func UnverifiedHosts(s *v1alpha1.Site, allowed bool) ([]string, []Omission) {
	hosts, tooBroad := siteobject.UnverifiedHosts(s)
	switch {
	case s.Spec.InsecureSkipVerify && !allowed:
		return nil, []Omission{{
			v1alpha1.ReasonTenantTrustNotAllowed,
			"spec.insecureSkipVerify has no effect without the operator's --inspect-allow-tenant-trust",
		}}
	case len(tooBroad) > 0:
		message := "spec.insecureSkipVerify does not apply to * or a public suffix, so name the sites instead of " +
			strings.Join(tooBroad, ", ")
		return hosts, []Omission{{v1alpha1.SiteReasonHostTooBroad, message}}
	}
	return hosts, nil
}

// notApplied returns the condition Applied=False for a Site whose spec has parts without effect
// (omissions). The condition has the reason of the first omission and the messages of all of them.
func notApplied(omissions []Omission) metav1.Condition {
	messages := make([]string, len(omissions))
	for i, o := range omissions {
		messages[i] = o.message
	}
	return metav1.Condition{
		Type:    v1alpha1.ConditionApplied,
		Status:  metav1.ConditionFalse,
		Reason:  omissions[0].reason,
		Message: strings.Join(messages, "; "),
	}
}
