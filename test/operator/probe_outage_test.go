package operator

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestGateway_KeepsServingThroughOneProxyWhileItsProbeURLIsDown(t *testing.T) {
	t.Parallel()
	var down atomic.Bool
	var failedProbes atomic.Int32
	probeURL := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			failedProbes.Add(1)
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(probeURL.Close)
	x := startCrawl(t, 246, 1, func(s *v1alpha1.ProxySpec) {
		s.HealthCheck = &v1alpha1.HealthCheck{URL: probeURL.URL, Interval: v1alpha1.NewDuration(time.Second), FailureThreshold: new(int32(4))}
	})
	g := x.startGateway()
	healthyBecause := func(reason string) func(*v1alpha1.Proxy) bool {
		return func(p *v1alpha1.Proxy) bool {
			return p.Status.Phase == v1alpha1.PhaseReady && meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionHealthy).Reason == reason
		}
	}

	down.Store(true)
	requests := 0
	eventually.True(t, "six probes failing during the crawl", func() bool {
		requests++
		if g.exit(x.site, "wait=0") == "" {
			t.Fatalf("request %d failed after %d failed probes", requests, failedProbes.Load())
		}
		return failedProbes.Load() >= 6
	})
	t.Logf("all %d requests succeeded", requests)
	x.all("says why it is available", healthyBecause(v1alpha1.ReasonTrafficSucceeded))

	down.Store(false)
	x.all("passes its probes again", healthyBecause(v1alpha1.ReasonProbeSucceeded))
}
