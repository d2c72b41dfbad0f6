package cli

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kube "sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/await"
)

// underBudget returns a cluster with the proxy acme, whose Healthy condition is given, and the
// Budget daily.
func underBudget(
	t *testing.T, healthy metav1.Condition, spec v1alpha1.BudgetSpec, exhausted metav1.ConditionStatus,
) (kube.Client, *v1alpha1.Proxy) {
	healthy.Type = v1alpha1.ConditionHealthy
	p := &v1alpha1.Proxy{
		Namespace: "ns", Name: "acme", Labels: map[string]string{v1alpha1.LabelPool: "own"},
		Spec: v1alpha1.ProxySpec{
			Attributes: map[string]v1alpha1.AttributeValue{"source": "acme"},
			Auth:       &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: "acme-auth"}},
		},
		Status: v1alpha1.ProxyStatus{
			CredentialRevision: "old", Conditions: []metav1.Condition{
				healthy, {Type: v1alpha1.ConditionProvisioned, Status: metav1.ConditionTrue},
			},
		},
	}

	b := &v1alpha1.Budget{
		Namespace: "ns", Name: "daily", Spec: spec,
		Status: v1alpha1.BudgetStatus{
			Conditions: []metav1.Condition{{Type: v1alpha1.BudgetConditionExhausted, Status: exhausted}},
		},
	}

	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}
	return fake.NewClientBuilder().WithScheme(scheme).WithObjects(p, b).Build(), p
}

const namesBudget = "the health checks of acme are paused because the budget daily is spent"

func TestAwait_NewCredentialsNameTheSpentBudget(t *testing.T) {
	source := func(name v1alpha1.AttributeValue) v1alpha1.BudgetSpec {
		return v1alpha1.BudgetSpec{Selector: map[string]v1alpha1.AttributeValue{"source": name}}
	}
	const waits = "the new credentials have not passed a health check"
	for name, c := range map[string]struct {
		spec      v1alpha1.BudgetSpec
		exhausted metav1.ConditionStatus
		want      string
	}{
		"its own":          {source("acme"), metav1.ConditionTrue, namesBudget},
		"one for all":      {v1alpha1.BudgetSpec{}, metav1.ConditionTrue, namesBudget},
		"not spent":        {source("acme"), metav1.ConditionFalse, waits},
		"another vendor's": {source("other"), metav1.ConditionTrue, waits},
		"a principal's":    {v1alpha1.BudgetSpec{Principals: []string{"reader"}}, metav1.ConditionTrue, waits},
	} {
		cluster, p := underBudget(t, metav1.Condition{Status: metav1.ConditionTrue}, c.spec, c.exhausted)
		got, err := await.PollVendor(t.Context(), cluster, p, &corev1.Secret{}, true)
		if err != nil || !strings.Contains(got.Text, c.want) || got.Stuck != (c.want == namesBudget) {
			t.Errorf("%s: got %+v and %v, want %q", name, got, err, c.want)
		}
		if got, err := await.PollVendor(t.Context(), cluster, p, nil, true); !got.Done {
			t.Errorf("%s: without new credentials, got %+v and %v", name, got, err)
		}
	}
}

func TestAwait_PausedMembersNameTheSpentBudget(t *testing.T) {
	for reason, want := range map[string]string{
		v1alpha1.ReasonProbesPaused: namesBudget, v1alpha1.ReasonNotProbed: "0 of 1",
	} {
		cluster, _ := underBudget(t, metav1.Condition{Status: metav1.ConditionUnknown, Reason: reason},
			v1alpha1.BudgetSpec{}, metav1.ConditionTrue)
		got := await.ExplainProxies(t.Context(), cluster, await.Progress{Text: "0 of 1"},
			"ns", kube.MatchingLabels{v1alpha1.LabelPool: "own"})
		if !strings.Contains(got.Text, want) {
			t.Errorf("%s: got %+v, want %q", reason, got, want)
		}
	}
}
