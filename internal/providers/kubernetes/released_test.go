package kubernetes_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// The test data is a Pod and its Secret exactly as an earlier release created them. See test/compat.
func TestUpgrade_RecognizesAndDeletesAReleasedPod(t *testing.T) {
	var stored struct {
		Instance provider.Instance
		Pod      corev1.Pod
		Secrets  []corev1.Secret
	}
	w := newT(t)
	data, err := os.ReadFile("testdata/released-c9625f6.yaml")
	must(w.t, err)
	must(w.t,
		yaml.UnmarshalStrict([]byte(strings.ReplaceAll(string(data), "released-namespace", w.namespace)), &stored))
	stored.Pod.ResourceVersion = ""
	pod, err := w.kube.CoreV1().Pods(w.namespace).Create(t.Context(), &stored.Pod, metav1.CreateOptions{})
	must(w.t, err)
	for _, secret := range stored.Secrets {
		secret.ResourceVersion = ""
		for i, owner := range secret.OwnerReferences {
			if owner.Kind == "Pod" {
				secret.OwnerReferences[i].UID = pod.UID
			}
		}
		_, err := w.kube.CoreV1().Secrets(w.namespace).Create(t.Context(), &secret, metav1.CreateOptions{})
		must(w.t, err)
	}

	p, want := w.provider(), stored.Instance
	ref := provider.Ref{ID: want.ID, UID: want.Marks.UID, Attempt: want.Marks.Attempt}
	got := w.reach(p, ref, provider.StateRunning)
	listing, err := p.ListByTag(t.Context())
	must(w.t, err)
	if len(listing.Instances) != 1 {
		t.Fatalf("the list has %+v", listing.Instances)
	}
	for _, got := range []provider.Instance{*got, listing.Instances[0]} {
		if got.ID != want.ID || got.Marks != want.Marks || got.Port != want.Port {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	eventually.True(t, "the Pod and its Secret to be deleted", func() bool {
		if err := p.Delete(t.Context(), ref); !errors.Is(err, provider.ErrNotFound) {
			must(w.t, err)
		}
		must(w.t, w.wait(t.Context()))
		left, err := w.leftovers(t.Context())
		return err == nil && len(left) == 0
	})
}
