package informers_test

import (
	"testing"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
)

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	controlplane.Main(m)
}

func name(n string) types.NamespacedName { return types.NamespacedName{Namespace: "ns", Name: n} }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func running() *v1alpha1.Proxy {
	return &v1alpha1.Proxy{
		Namespace: "ns", Name: "a", UID: "u1",
		Spec: v1alpha1.ProxySpec{Mode: v1alpha1.ModeManaged, Provider: "cloud"},
		Status: v1alpha1.ProxyStatus{
			ProviderID: "x", Port: 3128, Instance: &v1alpha1.InstanceRecord{Attempt: 1},
			Conditions: []metav1.Condition{{Type: v1alpha1.ConditionProvisioned, Status: metav1.ConditionTrue}},
		},
	}
}

func secret(password string) *corev1.Secret {
	return &corev1.Secret{
		Name: "creds", Labels: map[string]string{v1alpha1.LabelProxyAuth: "true"},
		Type: corev1.SecretTypeBasicAuth,
		Data: map[string][]byte{"username": []byte("user"), "password": []byte(password)},
	}
}
