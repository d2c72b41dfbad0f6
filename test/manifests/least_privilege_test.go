package manifests

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// laggingClock runs behind the real time, so that new VMs are old enough for the garbage collector.
type laggingClock struct{ clock.RealClock }

func (laggingClock) Now() time.Time                  { return time.Now().Add(-2 * time.Minute) }
func (laggingClock) Since(t time.Time) time.Duration { return time.Since(t.Add(2 * time.Minute)) }

// lifecycle is a namespace with a Proxy of every kind that needs neither a real cloud nor a hypervisor.
type lifecycle struct {
	t  *testing.T
	c  client.Client
	ns string
	// started counts the Pods of pools, each of which gets an address of its own.
	started int
}

func (l *lifecycle) create(name string, spec v1alpha1.ProxySpec) *v1alpha1.Proxy {
	p := &v1alpha1.Proxy{Namespace: l.ns, Name: name, Spec: spec}
	must(l.t, l.c.Create(l.t.Context(), p))
	return p
}

func (l *lifecycle) annotate(p *v1alpha1.Proxy, key, value string) {
	must(l.t, l.c.Patch(l.t.Context(), p, client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"metadata":{"annotations":{%q:%q}}}`, key, value))))
}

func (l *lifecycle) until(what string, done func() bool) {
	l.t.Helper()
	eventually.True(l.t, what, func() bool { l.kubelet(); return done() })
}

func (l *lifecycle) is(p *v1alpha1.Proxy, conditionType string) func() bool {
	return func() bool { return condition(l.t, l.c, p, conditionType) == metav1.ConditionTrue }
}

// attempt returns the attempt number of the Proxy's instance.
func (l *lifecycle) attempt(p *v1alpha1.Proxy) int64 {
	now := &v1alpha1.Proxy{}
	must(l.t, l.c.Get(l.t.Context(), client.ObjectKeyFromObject(p), now))
	if now.Status.Instance == nil {
		return 0
	}
	return now.Status.Instance.Attempt
}

// kubelet marks the Pods that the operator has created as running, and lets those of pools pass probes.
func (l *lifecycle) kubelet() {
	var list corev1.PodList
	must(l.t, l.c.List(l.t.Context(), &list, client.InNamespace(podsOnly), client.HasLabels{provider.LabelManaged}))
	for i := range list.Items {
		pod := &list.Items[i]
		if pod.Status.PodIP != "" || pod.DeletionTimestamp != nil {
			continue
		}

		ip := "127.0.83.9"
		if pod.Labels["proxy-operator-pool"] != "" {
			l.started++
			ip = fmt.Sprint("127.0.83.", 9+l.started)
			server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })}
			go server.Serve(servers.Listen(l.t, fmt.Sprint(ip, ":", pod.Spec.Containers[0].Ports[0].ContainerPort)))
			l.t.Cleanup(func() { server.Close() })
		}

		pod.Status.Phase, pod.Status.PodIP, pod.Status.PodIPs = corev1.PodRunning, ip, []corev1.PodIP{{IP: ip}}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{
			Name: "squid", Ready: true, Started: new(true), State: corev1.ContainerState{Running: &corev1.ContainerStateRunning{}},
		}}
		must(l.t, client.IgnoreNotFound(l.c.Status().Update(l.t.Context(), pod)))
	}
}

// TestTheRightsAreThoseThatAreUsed takes Proxies of all kinds through their lifecycle, and then
// reads the API server's audit log. No request may have been forbidden, and every permission in the
// manifests must have been used.
func TestTheRightsAreThoseThatAreUsed(t *testing.T) {
	c := newClient(t, config)
	o := kustomizeWith(t, "components/provider-kubernetes-one-namespace")
	o.install(t, c)
	check(t, c, true, append(granted(), forPods(podsOnly)...))

	// Delete the Lease of an earlier operator, because this one would take it over instead of
	// creating one.
	must(t, client.IgnoreNotFound(c.Delete(t.Context(), &coordinationv1.Lease{Namespace: system, Name: name})))
	_, before := requestsFrom(t, 0)
	l := &lifecycle{t: t, c: c, ns: newNamespace(t, c)}
	l.exercise(o)

	asked, _ := requestsFrom(t, before)
	grants, others := o.grants(t)
	if len(asked) == 0 || len(grants) == 0 {
		t.Fatalf("%d requests, %d grants", len(asked), len(grants))
	}

	used := map[int]bool{}
	for _, q := range asked {
		if q.ResponseStatus.Code == http.StatusForbidden {
			t.Errorf("refused: %s %s", q.Verb, q.RequestURI)
		}
		for i, g := range grants {
			if g.allows(q) {
				used[i] = true
				break
			}
		}
	}

	for i, g := range grants {
		// No request uses this permission. The admission plugin
		// OwnerReferencesPermissionEnforcement checks it when a member is created.
		if !used[i] && g.resource != "proxypools/finalizers" {
			t.Errorf("granted and never used: %s", g)
		}
	}

	// The only other role is for scrapers, and the lifecycle above has used it to read the metrics.
	if len(others) != 1 || others[0] != "ClusterRole egress-proxies-metrics-reader" {
		t.Errorf("roles that the operator does not have: %q", others)
	}
	t.Logf("%d requests by %d grants", len(asked), len(grants))
}

func (l *lifecycle) exercise(o objects) {
	t, c := l.t, l.c
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }))
	defer origin.Close()
	cloud, err := gcpemulator.New(gcpemulator.Options{Clock: laggingClock{}}).Listen(t.Context(), "127.0.0.1:0")
	must(t, err)
	defer func() { must(t, cloud.Close()) }()

	host := fmt.Sprintf("- name: %s-host\n  type: local\n  local:\n    stateDir: %s\n    allowDestinations: [127.0.0.0/8]\n    pool: [{listen: 127.0.83.2}]\n", l.ns,
		filepath.Join(t.TempDir(), "proxies"))
	elsewhere := fmt.Sprintf("- name: %s-cloud\n  type: gcp\n  gcp: {project: project-a, endpoint: %q, anonymous: true, firewall: {existingSourceRanges: [10.0.0.0/8]}}\n", l.ns, cloud.URL)
	inside := fmt.Sprintf("- name: %s-pods\n  type: kubernetes\n  kubernetes: {image: squid, namespace: %s}\n", l.ns, podsOnly)

	run := func() *operator {
		return start(t, c, o, "providers:\n"+host+elsewhere+inside,
			"--provider-call-timeout=10s", "--gc-interval=10s", "--gc-min-age=1m", "--provider-check-interval=1s", "--external-allow-cidrs=127.0.0.0/8")
	}
	op := run()

	secret := credentials(l.ns)
	must(t, c.Create(t.Context(), secret))
	auth := &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: secret.Name}}
	probe := &v1alpha1.HealthCheck{URL: origin.URL, ExpectedStatus: ptr.To[int32](http.StatusNoContent), Interval: v1alpha1.NewDuration(time.Second)}
	vm := v1alpha1.ProxySpec{
		Mode: v1alpha1.ModeManaged, Provider: l.ns + "-cloud", HealthCheck: probe,
		Placement: &v1alpha1.Placement{Zone: "us-central1-a", MachineType: "e2-micro", Image: "projects/debian-cloud/global/images/family/debian-12"},
	}

	onHost := l.create("host", v1alpha1.ProxySpec{Mode: v1alpha1.ModeManaged, Provider: l.ns + "-host", Port: new(int32(ports.Reserve(t))), Auth: auth, HealthCheck: probe})
	inPod := l.create("pod", v1alpha1.ProxySpec{Mode: v1alpha1.ModeManaged, Provider: l.ns + "-pods", Port: onHost.Spec.Port, Auth: auth, HealthCheck: probe})
	left := l.create("left", vm)
	inCloud := l.create("cloud", vm)
	bought := l.create("bought", v1alpha1.ProxySpec{
		Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: "127.0.83.2", Port: *onHost.Spec.Port}, Auth: auth, HealthCheck: probe,
	})

	pool := &v1alpha1.ProxyPool{Namespace: l.ns, Name: "pool", Spec: v1alpha1.ProxyPoolSpec{
		Replicas: ptr.To[int32](1),
		Template: v1alpha1.ProxyTemplate{Spec: v1alpha1.ProxyTemplateSpec{Provider: vm.Provider, Placement: vm.Placement, HealthCheck: probe}},
	}}
	must(t, c.Create(t.Context(), pool))

	l.until("an instance that will be orphaned", l.is(left, v1alpha1.ConditionProvisioned))
	l.annotate(left, v1alpha1.AnnotationSkipCleanup, v1alpha1.LabelValueTrue)
	must(t, c.Delete(t.Context(), left))

	for _, p := range []*v1alpha1.Proxy{onHost, bought} {
		l.until(p.Name+" Ready", l.is(p, v1alpha1.ConditionReady))
	}
	for _, p := range []*v1alpha1.Proxy{inPod, inCloud} {
		l.until(p.Name+" provisioned", l.is(p, v1alpha1.ConditionProvisioned))
	}
	l.until("a member of the pool", func() bool {
		must(t, c.Get(t.Context(), client.ObjectKeyFromObject(pool), pool))
		return pool.Status.Replicas == 1
	})

	l.resizePoolOfPods(inPod.Spec)

	site := &v1alpha1.Site{Namespace: l.ns, Name: "shop", Spec: v1alpha1.SiteSpec{Hosts: []v1alpha1.SiteHost{"shop.example"}}}
	must(t, c.Create(t.Context(), site))
	l.until("the status of the Site", func() bool {
		must(t, c.Get(t.Context(), client.ObjectKeyFromObject(site), site))
		return site.Status.ObservedGeneration > 0
	})

	budget := &v1alpha1.Budget{Namespace: l.ns, Name: "daily"}
	budget.Spec = v1alpha1.BudgetSpec{Principals: []string{"another"}, Period: v1alpha1.BudgetPeriodDay, MaxBytes: "1G"}
	must(t, c.Create(t.Context(), budget))
	l.until("the status of the Budget", func() bool {
		must(t, c.Get(t.Context(), client.ObjectKeyFromObject(budget), budget))
		return budget.Status.ObservedGeneration > 0
	})

	l.until("a lease", func() bool { return lease(t, op) })
	l.until("metrics", func() bool { code, _ := scrape(t, op.metrics, op.scraper); return code == http.StatusOK })
	l.until("the health of all providers", func() bool {
		for _, of := range []string{"-host", "-cloud", "-pods"} {
			ph := &v1alpha1.ProviderHealth{}
			if c.Get(t.Context(), client.ObjectKey{Name: l.ns + of}, ph) != nil || ph.Status.Summary != "1/1" {
				return false
			}
		}
		return true
	})

	// The next process finds the objects that this one has written. It uses lists, as it must with
	// older API servers that cannot stream them.
	op.stop(t)
	output := op.log.String()
	t.Setenv("KUBE_FEATURE_WatchListClient", "false")
	op = run()
	l.until("the next process at work", func() bool { return lease(t, op) })

	// A new password is delivered to the existing Pod.
	must(t, c.Patch(t.Context(), secret, client.RawPatch(types.MergePatchType, []byte(`{"stringData":{"password":"an0ther"}}`))))

	// Two replacements cause the same Event twice, so that the operator updates its count.
	for range 2 {
		was := l.attempt(onHost)
		l.annotate(onHost, v1alpha1.AnnotationReplace, fmt.Sprint(was))
		l.until("a new instance", func() bool { return l.attempt(onHost) > was && l.is(onHost, v1alpha1.ConditionReady)() })
	}

	l.until("the orphan collected", func() bool {
		return !slices.ContainsFunc(cloud.Leftovers(), func(o gcpemulator.Leftover) bool {
			return slices.Contains(slices.Collect(maps.Values(o.Labels)), string(left.UID))
		})
	})
	if !strings.Contains(output+op.log.String(), "deleting an orphan") {
		t.Error("it was not the collector")
	}

	must(t, c.Delete(t.Context(), pool))
	for _, p := range []*v1alpha1.Proxy{onHost, inPod, inCloud, bought} {
		must(t, c.Delete(t.Context(), p))
		l.until(p.Name+" gone", gone(t, c, p))
	}
	l.until("the pool gone", func() bool { return apierrors.IsNotFound(c.Get(t.Context(), client.ObjectKeyFromObject(pool), pool)) })

	must(t, os.WriteFile(op.providers, []byte("providers:\n"+host), 0o600))
	l.until("the health of entries that are gone", func() bool {
		return apierrors.IsNotFound(c.Get(t.Context(), client.ObjectKey{Name: l.ns + "-cloud"}, &v1alpha1.ProviderHealth{}))
	})

	if left := cloud.Leftovers(); len(left) > 0 {
		t.Errorf("left in the cloud: %v", left)
	}
	op.stop(t)
	wantNothingForbidden(t, output+op.log.String())
}

// resizePoolOfPods makes the operator create, change and delete a disruption budget.
func (l *lifecycle) resizePoolOfPods(spec v1alpha1.ProxySpec) {
	t, c := l.t, l.c
	keeps := func(want int) func() bool {
		return func() bool {
			var list policyv1.PodDisruptionBudgetList
			must(t, c.List(t.Context(), &list, client.InNamespace(podsOnly)))
			got := 0
			for _, b := range list.Items {
				got += b.Spec.MinAvailable.IntValue()
			}
			return got == want
		}
	}

	pool := &v1alpha1.ProxyPool{Namespace: l.ns, Name: "pods", Spec: v1alpha1.ProxyPoolSpec{
		Replicas: new(int32(2)),
		Template: v1alpha1.ProxyTemplate{Spec: v1alpha1.ProxyTemplateSpec{Provider: spec.Provider, Port: spec.Port, Auth: spec.Auth, HealthCheck: spec.HealthCheck}},
	}}
	must(t, c.Create(t.Context(), pool))
	l.until("a disruption budget", keeps(1))
	must(t, c.Patch(t.Context(), pool, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"replicas":4}}`))))
	l.until("a larger disruption budget", keeps(2))
	must(t, c.Delete(t.Context(), pool))
	l.until("no disruption budget", keeps(0))
	l.until("the pool of Pods gone", func() bool { return apierrors.IsNotFound(c.Get(t.Context(), client.ObjectKeyFromObject(pool), pool)) })
}

// lease reports whether the operator has granted a lease.
func lease(t *testing.T, op *operator) bool {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+op.api+"/v1/leases", strings.NewReader(`{"ttlSeconds":1}`))
	must(t, err)
	req.Header.Set("Authorization", "Bearer "+token)

	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return false
	}
	must(t, res.Body.Close())
	return res.StatusCode == http.StatusCreated
}
