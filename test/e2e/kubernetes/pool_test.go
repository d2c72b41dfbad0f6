//go:build e2e

package kubernetes

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// TestPool_RollsUnderGatewayTrafficAndLeavesNoPod replaces every Pod of a pool while both gateway
// Pods carry requests.
func TestPool_RollsUnderGatewayTrafficAndLeavesNoPod(t *testing.T) {
	const size = 2
	f := newFleet(t)
	base := f.spec()
	pool := &v1alpha1.ProxyPool{ObjectMeta: metav1.ObjectMeta{Namespace: f.namespace, Name: "rolling"}, Spec: v1alpha1.ProxyPoolSpec{
		Replicas: ptr.To[int32](size),
		Template: v1alpha1.ProxyTemplate{Spec: v1alpha1.ProxyTemplateSpec{
			Provider: base.Provider, Placement: base.Placement, Auth: base.Auth, HealthCheck: base.HealthCheck,
		}},
	}}
	must(t, f.client.Create(t.Context(), pool))

	wait(t, readyIn, "the pool being Ready", func() string { return f.unsettled(pool) })
	old := f.pods()
	if len(old) != size {
		t.Fatalf("the pool has %d Pods, want %d", len(old), size)
	}

	traffic := f.startTraffic(",pool=" + pool.Name)
	defer traffic.stop()
	must(t, f.client.Patch(t.Context(), pool, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"template":{"spec":{"port":3130}}}}`))))
	took := wait(t, (size+1)*readyIn, "the rollout", func() string {
		if complaint := f.unsettled(pool); complaint != "" {
			return complaint
		}
		pods := f.pods()
		for _, pod := range pods {
			if slices.ContainsFunc(old, func(o corev1.Pod) bool { return o.UID == pod.UID }) {
				return "the old Pod " + pod.Name + " is still there"
			}
			if !traffic.sawExit(pod.Status.PodIP) {
				return "no request has left through the new Pod " + pod.Name
			}
		}
		if len(pods) != size {
			return fmt.Sprintf("the pool has %d Pods", len(pods))
		}
		return ""
	})
	traffic.stop()
	if n := len(traffic.failures); n > 0 {
		t.Fatalf("%d of %d requests failed, the first ones with %q", n, traffic.requests, traffic.failures[:min(n, 5)])
	}

	must(t, f.client.Delete(t.Context(), pool))
	wait(t, time.Minute, "the pool being deleted", func() string {
		if err := f.client.Get(t.Context(), client.ObjectKeyFromObject(pool), pool); !apierrors.IsNotFound(err) {
			return fmt.Sprintf("it is still there: %v", err)
		}
		return ""
	})
	if pods := f.pods(); len(pods) > 0 {
		t.Fatalf("the pool is gone, but %d of its Pods are left", len(pods))
	}
	f.nothingLeft()
	proved(t, "a pool replaced its %d Squid Pods in %s while all %d gateway requests succeeded, and its deletion left no Pod",
		size, took.Round(time.Second), traffic.requests)
}

// unsettled reads the pool again, and returns "" if it is Ready and UpToDate for its current spec.
func (f *fleet) unsettled(pool *v1alpha1.ProxyPool) string {
	f.t.Helper()
	must(f.t, f.client.Get(f.t.Context(), client.ObjectKeyFromObject(pool), pool))
	if st := pool.Status; st.ObservedGeneration != pool.Generation ||
		!meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionReady) || !meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionUpToDate) {
		return fmt.Sprintf("generation %d has the status %+v", pool.Generation, st)
	}
	return ""
}

// traffic is a stream of HTTP and HTTPS requests through each gateway Pod. No request is retried.
type traffic struct {
	// stop waits for the running requests. Afterwards the fields can be read without the mutex.
	stop func()

	mu       sync.Mutex
	requests int
	failures []string
	exits    map[string]bool
}

// startTraffic returns once every gateway Pod has served a request with these user name parameters.
func (f *fleet) startTraffic(parameters string) *traffic {
	f.t.Helper()
	var access struct{ Username, Password string }
	f.callAPI(http.MethodGet, "/v1/access", &access)
	user := url.UserPassword(access.Username+",namespace="+f.namespace+parameters, access.Password)

	var browsers []*http.Client
	for _, pod := range f.gateways() {
		browser := f.browser(http.ProxyURL(&url.URL{Scheme: "http", Host: pod.Status.PodIP + ":3128", User: user}))
		wait(f.t, time.Minute, "a first request through "+pod.Name, func() string {
			if status, _, err := f.fetch(browser, f.site()); err != nil || status != http.StatusOK {
				return fmt.Sprintf("status %d: %v", status, err)
			}
			return ""
		})
		browsers = append(browsers, browser)
	}

	ctx, cancel := context.WithCancel(f.t.Context())
	var running sync.WaitGroup
	tr := &traffic{stop: func() { cancel(); running.Wait() }, exits: map[string]bool{}}

	for _, browser := range browsers {
		running.Go(func() {
			tick := time.NewTicker(50 * time.Millisecond)
			defer tick.Stop()
			for i := 0; ctx.Err() == nil; i++ {
				// Send two requests with each scheme in turn, so that rotation over two proxies
				// sends both schemes through both.
				tr.record(f.fetch(browser, []string{f.site(), f.secure()}[i/2%2]))
				<-tick.C
			}
		})
	}
	return tr
}

func (tr *traffic) record(status int, seen echo, err error) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if tr.requests++; err != nil || status != http.StatusOK {
		tr.failures = append(tr.failures, fmt.Sprintf("%s: status %d: %v", time.Now().Format(time.TimeOnly), status, err))
		return
	}
	exit, _, _ := net.SplitHostPort(seen.From)
	tr.exits[exit] = true
}

// sawExit reports whether the website has seen a request from exit.
func (tr *traffic) sawExit(exit string) bool {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return tr.exits[exit]
}
