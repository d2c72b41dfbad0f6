package operator

import (
	"fmt"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// The API server rejects Pods until the controller manager has counted the usage of a new quota.
// This control plane has no controller manager, so the test writes the quota's limits, and no usage.
func TestQuota_WithoutUsageDoesNotFailAProxy(t *testing.T) {
	t.Parallel()
	const rejection = "status unknown for quota"
	w := newWorld(t)
	quota := &corev1.ResourceQuota{
		Namespace: w.ns, Name: "new",
		Spec: corev1.ResourceQuotaSpec{Hard: corev1.ResourceList{corev1.ResourcePods: resource.MustParse("10")}},
	}
	fatal(t, w.c.Create(t.Context(), quota))
	quota.Status.Hard = quota.Spec.Hard
	fatal(t, w.c.Status().Update(t.Context(), quota))
	eventually.True(t, "the API server enforces the quota", func() bool {
		return strings.Contains(fmt.Sprint(w.c.Create(t.Context(), &corev1.Pod{
			Namespace: w.ns, Name: "trial",
			Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "trial", Image: "trial"}}},
		}, client.DryRunAll)), rejection)
	})

	w.publish(providersOf(fmt.Sprintf("- {name: %s, type: kubernetes, kubernetes: {namespace: %s}}\n", w.named("pods"), w.ns)))
	fatal(t, w.c.Create(t.Context(), w.credentials("crawler", "a-long-enough-password")))
	p := w.add("first", v1alpha1.ProxySpec{Mode: v1alpha1.ModeManaged, Provider: w.named("pods")}, authenticated)
	w.start()
	until(t, w.c, p, "shows the rejection", func() bool {
		return strings.Contains(conditionText(p.Status.Conditions, v1alpha1.ConditionProvisioned), rejection)
	})
	if p.Status.Phase != v1alpha1.PhaseProvisioning {
		t.Errorf("the Proxy is %s: %s", p.Status.Phase, w.provisioned(p.Name))
	}
}
