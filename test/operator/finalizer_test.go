package operator

import (
	"slices"
	"testing"

	"k8s.io/client-go/util/retry"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestFinalizer_AReplacedProxyStillDeletesItsInstance(t *testing.T) {
	x := newCrawl(t, 183, 1, nil)
	// As with kubectl replace, the request has the manifest and the current resourceVersion.
	manifest := x.proxy("p0")
	fatal(t, retry.RetryOnConflict(retry.DefaultBackoff, func() error {
		current := x.get("p0")
		manifest.Spec, manifest.ResourceVersion = current.Spec, current.ResourceVersion
		return x.c.Update(t.Context(), manifest)
	}))
	until(t, x.c, manifest, "has its finalizer again", func() bool { return slices.Contains(manifest.Finalizers, v1alpha1.FinalizerInstance) })

	x.remove("p0")
	eventually.True(t, "the Proxy is gone", func() bool { return x.gone("p0") })
	if left := x.processes(); len(left) > 0 {
		t.Errorf("the processes %v are left", left)
	}
}
