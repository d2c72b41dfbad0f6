package expiry

import (
	"slices"
	"testing"
	"time"

	"github.com/go-logr/logr"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clocktesting "k8s.io/utils/clock/testing"
	"sigs.k8s.io/controller-runtime/pkg/client/fake"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// cmd/epx tests the whole path, with an epx that is killed.
func TestOnlyExpiredProxiesOutsidePoolsAreDeleted(t *testing.T) {
	scheme := runtime.NewScheme()
	if err := v1alpha1.AddToScheme(scheme); err != nil {
		t.Fatal(err)
	}

	created := time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	builder := fake.NewClientBuilder().WithScheme(scheme)
	for name, lifetime := range map[string]string{
		"expired": "10m", "young": "11m", "malformed": "600", "zero": "0s", "member": "10m", "unlabelled": "",
	} {
		p := &v1alpha1.Proxy{
			Namespace: "ns", Name: name, CreationTimestamp: metav1.NewTime(created),
		}
		if lifetime != "" {
			p.Labels = map[string]string{v1alpha1.LabelLifetime: lifetime}
		}

		if name == "member" {
			p.OwnerReferences = []metav1.OwnerReference{
				{Kind: v1alpha1.KindProxyPool, Name: "pool", Controller: new(true)},
			}
		}
		builder.WithObjects(p)
	}

	s := Sweeper{
		Client: builder.Build(),
		Clock:  clocktesting.NewFakeClock(created.Add(10 * time.Minute)), Log: logr.Discard(),
	}
	s.sweep(t.Context())
	var list v1alpha1.ProxyList
	if err := s.Client.List(t.Context(), &list); err != nil {
		t.Fatal(err)
	}

	var left []string
	for _, p := range list.Items {
		left = append(left, p.Name)
	}

	if slices.Sort(left); !slices.Equal(left, []string{"malformed", "member", "unlabelled", "young", "zero"}) {
		t.Errorf("left: %v", left)
	}
}
