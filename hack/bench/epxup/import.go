package epxup

import (
	"context"
	"os"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// Import runs epx import with the flags for a list of host:port entries, and blocks until all of
// its Proxies are ready.
func (s *System) Import(ctx context.Context, source string, list []string, flags ...string) error {
	file := s.Sandbox.File(source + ".txt")
	if err := os.WriteFile(file, []byte(strings.Join(list, "\n")+"\n"), 0o600); err != nil {
		return err
	}
	if _, err := s.Epx(ctx, append([]string{"import", file, "--source", source}, flags...)...); err != nil {
		return err
	}

	for {
		ready, err := s.readyIn(ctx, source)
		if err != nil || ready == len(list) {
			return err
		}
		harness.Wait(ctx, 500*time.Millisecond)
	}
}

func (s *System) readyIn(ctx context.Context, source string) (ready int, err error) {
	options := metav1.ListOptions{LabelSelector: v1alpha1.LabelSource + "=" + source}
	proxies, err := s.kube.Resource(v1alpha1.GroupVersion().WithResource("proxies")).List(ctx, options)
	if err != nil {
		return 0, err
	}
	for _, proxy := range proxies.Items {
		if phase, _, _ := unstructured.NestedString(proxy.Object, "status", "phase"); phase == string(v1alpha1.PhaseReady) {
			ready++
		}
	}
	return ready, nil
}
