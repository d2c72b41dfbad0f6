package proxy_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/proxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/jitter"
)

func TestMain(m *testing.M) {
	ctrl.SetLogger(logr.Discard())
	controlplane.Main(m)
}

const (
	callTimeout = 30 * time.Second
	visibility  = 20 * time.Second
	skew        = 5 * time.Second
	// window is how long after a Create request the instance may still appear. Until then, its
	// absence does not prove that it does not exist.
	window = callTimeout + visibility + skew
)

// rig is the test fixture: a reconciler with a real API server, an in-memory backend, and a fake
// clock that only step advances.
type rig struct {
	t            *testing.T
	ns           string
	providerName string // unique to each rig, because the tests share one API server
	client       client.Client
	reads        *readCache
	clock        *clocktesting.FakeClock
	backend      *providertest.Backend
	r            *proxy.Reconciler
	health       *verdicts
	events       *recorder
	random       func() float64

	providers map[string]registry.Handle
	seen      map[string]provider.Instance
	strays    map[string][]provider.Instance
	leases    *leases
	share     string

	installation string
}

// shared holds the scheme and the API server's list of resources, which are the same for all rigs.
var shared struct {
	once    sync.Once
	options client.Options
	err     error
}

func clientOptions(t *testing.T) client.Options {
	t.Helper()
	config := controlplane.Config(t)
	shared.once.Do(func() {
		scheme := runtime.NewScheme()
		c, err := client.New(config, client.Options{Scheme: scheme})
		shared.err = errors.Join(err, clientgoscheme.AddToScheme(scheme), v1alpha1.AddToScheme(scheme))
		if shared.err == nil {
			shared.options = client.Options{Scheme: scheme, Mapper: c.RESTMapper()}
		}
	})
	must(t, shared.err)
	return shared.options
}

func newRig(t *testing.T, kind providertest.Kind, opts providertest.BackendOptions) *rig {
	t.Helper()
	reads := &readCache{}
	config := controlplane.Config(t)
	config.Wrap(reads.wrap)
	c, err := client.New(config, clientOptions(t))
	must(t, err)
	ns := &corev1.Namespace{GenerateName: "rig-"}
	must(t, c.Create(t.Context(), ns))

	clk := clocktesting.NewFakeClock(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))
	opts.Visibility = visibility
	x := &rig{
		t: t, ns: ns.Name, providerName: "cloud-" + ns.Name, client: c, clock: clk,
		backend: providertest.NewBackend(kind, clk, opts),
		health:  &verdicts{}, events: &recorder{},
		seen: map[string]provider.Instance{}, leases: &leases{}, share: "10%",
		random: jitter.For(t), reads: reads, installation: "mine",
	}
	x.configure(registry.Handle{Revision: "1"})
	x.restart()
	return x
}

// configure sets the configuration of the test's provider to h, filling in the rig's own provider
// name and fake backend.
func (x *rig) configure(h registry.Handle) {
	h.Name = x.providerName
	h.Provider = x.backend.Provider(x.providerName, provider.Owner{Installation: x.installation, Cluster: "here"},
		provider.Window{Clock: x.clock, CallTimeout: callTimeout, Visibility: visibility, Skew: skew})
	x.providers = map[string]registry.Handle{x.providerName: h}
}

// restart simulates an operator restart by replacing the reconciler, which loses all in-memory state.
func (x *rig) restart() {
	share, err := proxy.ParseShare(x.share)
	must(x.t, err)
	x.r = &proxy.Reconciler{
		Client: x.client, Live: x.client, CloudInit: labelled{x.client, v1alpha1.LabelCloudInit},
		Auth:      labelled{x.client, v1alpha1.LabelProxyAuth},
		Providers: x, Health: x.health, Observations: x, Fleet: x, Leases: x.leases,
		Events: x.events, Clock: x.clock, CallTimeout: callTimeout,
		Intervals: proxy.Intervals{
			ProvisioningPoll: 10 * time.Second, DeletionPoll: 10 * time.Second,
			DriftPoll: time.Minute, QuotaRetry: 5 * time.Minute,
			Provisioning: 15 * time.Minute, Drain: 2 * time.Minute,
		},
		MaxReplacing: share, Random: x.random, Installation: x.installation,
	}
}

func (x *rig) Lookup(name string) (registry.Handle, bool) { h, ok := x.providers[name]; return h, ok }

func (x *rig) Seen(_, uid, _ string) (provider.Instance, bool) { i, ok := x.seen[uid]; return i, ok }

func (x *rig) Strays(_, uid, _ string) []provider.Instance { return x.strays[uid] }

// Get and Count implement proxy.Fleet. Get knows no Proxies, and Count reads the test's Proxies
// directly from the API server.
func (x *rig) Get(types.NamespacedName) *fleet.Proxy { return nil }

func (x *rig) Count(fleet.Scope) (c fleet.Count) {
	for _, p := range x.all() {
		if p.Status.Instance != nil {
			c.Recorded++
		}
		if p.Status.ReplacingSince != nil {
			c.Replacing = append(c.Replacing, p.Name)
		}
		if p.Status.RecoveringSince != nil {
			c.Recovering = append(c.Recovering, p.Name)
		}
	}
	return c
}

func (x *rig) all() []v1alpha1.Proxy {
	x.t.Helper()
	var list v1alpha1.ProxyList
	must(x.t, x.client.List(x.t.Context(), &list, client.InNamespace(x.ns)))
	return list.Items
}

// leases is a fake lease ledger that reports the same number of active leases for every instance.
type leases struct {
	mu                    sync.Mutex
	live                  int
	withdrawn, readmitted []fleet.LeaseKey
}

func (l *leases) Withdraw(key fleet.LeaseKey) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.withdrawn = append(l.withdrawn, key)
	return l.live
}

func (l *leases) Readmit(key fleet.LeaseKey) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.readmitted = append(l.readmitted, key)
}

func (l *leases) hold(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.live = n
}

// managed creates a Managed Proxy and returns its key. The mutate functions can change the Proxy
// before it is created.
func (x *rig) managed(name string, mutate ...func(*v1alpha1.Proxy)) types.NamespacedName {
	x.t.Helper()
	p := &v1alpha1.Proxy{
		Namespace: x.ns, Name: name,
		Spec: v1alpha1.ProxySpec{Mode: v1alpha1.ModeManaged, Provider: x.providerName},
	}
	for _, m := range mutate {
		m(p)
	}

	must(x.t, x.client.Create(x.t.Context(), p))

	// Without managed fields, the API server stops tracking them, which makes each write cheaper.
	// The operator's cache drops them anyway.
	must(x.t, x.client.Patch(x.t.Context(), p,
		client.RawPatch(types.MergePatchType, []byte(`{"metadata":{"managedFields":[{}]}}`))))
	return client.ObjectKeyFromObject(p)
}

// pass reconciles the Proxy once, and fails the test on an error.
func (x *rig) pass(key types.NamespacedName) ctrl.Result {
	x.t.Helper()
	res, err := x.r.Reconcile(x.t.Context(), ctrl.Request{NamespacedName: key})
	must(x.t, err)
	return res
}

// step advances the fake clock by d.
func (x *rig) step(d time.Duration) { x.clock.Step(d) }

// until reconciles the Proxy once per simulated second until done returns true, and fails the test
// after 900 reconciles.
func (x *rig) until(key types.NamespacedName, what string, done func(*v1alpha1.Proxy) bool) *v1alpha1.Proxy {
	x.t.Helper()
	for range 900 {
		x.pass(key)
		if p := x.get(key); done(p) {
			return p
		}
		x.step(time.Second)
	}

	x.t.Fatalf("not within 900 passes: %s; status now: %+v", what, x.get(key).Status)
	return nil
}

func (x *rig) untilRunning(key types.NamespacedName) *v1alpha1.Proxy {
	x.t.Helper()
	return x.until(key, "provisioned", func(p *v1alpha1.Proxy) bool {
		return p != nil && reason(p) == v1alpha1.ReasonCreated
	})
}

// get reads the Proxy from the API server, and returns nil if it does not exist.
func (x *rig) get(key types.NamespacedName) *v1alpha1.Proxy {
	x.t.Helper()
	p := &v1alpha1.Proxy{}
	err := x.client.Get(x.t.Context(), key, p)
	if client.IgnoreNotFound(err) != nil {
		x.t.Fatal(err)
	}
	if err != nil {
		return nil
	}
	return p
}

// edit applies change to the Proxy and updates it in the API server.
func (x *rig) edit(key types.NamespacedName, change func(*v1alpha1.Proxy)) {
	x.t.Helper()
	p := x.get(key)
	change(p)
	must(x.t, x.client.Update(x.t.Context(), p))
}

func (x *rig) delete(key types.NamespacedName) {
	x.t.Helper()
	must(x.t, x.client.Delete(x.t.Context(), x.get(key)))
}

// instances returns the number of instances in the fake backend, including partly created instances.
func (x *rig) instances() int { return len(x.backend.Instances()) }

func provisioned(p *v1alpha1.Proxy) metav1.Condition {
	if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned); c != nil {
		return *c
	}
	return metav1.Condition{}
}

func reason(p *v1alpha1.Proxy) string { return provisioned(p).Reason }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// labelled is a client that sees only Secrets with the given label, like the operator's Secret caches.
type labelled struct {
	client.Client
	label string
}

func (l labelled) Get(ctx context.Context, key client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	var list corev1.SecretList
	if err := l.List(ctx, &list, client.InNamespace(key.Namespace),
		client.MatchingLabels{l.label: v1alpha1.LabelValueTrue}); err != nil {
		return err
	}

	for i := range list.Items {
		if list.Items[i].Name == key.Name {
			return l.Client.Get(ctx, key, obj, opts...)
		}
	}
	return l.Client.Get(ctx, types.NamespacedName{Namespace: key.Namespace, Name: "absent-" + key.Name}, obj, opts...)
}

// verdicts is a fake health engine that returns the probe results that the test sets.
type verdicts struct {
	mu sync.Mutex
	m  map[types.NamespacedName]fleet.Verdict

	suspect bool
}

func (v *verdicts) Verdict(key types.NamespacedName) (fleet.Verdict, bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	out, ok := v.m[key]
	return out, ok
}

// report sets the health verdict to h for the instance and address in p's status.
func (v *verdicts) report(p *v1alpha1.Proxy, h fleet.Health, reason string, latency time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.m == nil {
		v.m = map[types.NamespacedName]fleet.Verdict{}
	}
	v.m[client.ObjectKeyFromObject(p)] = fleet.Verdict{
		Subject: fleet.FromObject(p, nil).Subject(), Health: h, Reason: reason,
		Latency: latency, At: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC),
	}
}

// Replaceable reports an Unhealthy Proxy as replaceable, unless the test has called suspects(true).
func (v *verdicts) Replaceable(key types.NamespacedName, subject fleet.Subject) (replaceable, unsure bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if got := v.m[key]; got.Health != fleet.Unhealthy || got.Subject != subject {
		return false, false
	}
	return !v.suspect, v.suspect
}

// suspects sets whether the fake health engine suspects that all Unhealthy proxies fail for a
// shared, external reason.
func (v *verdicts) suspects(it bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.suspect = it
}

// recorder is a fake event recorder that stores each Event as a line of text.
type recorder struct {
	mu   sync.Mutex
	list []string
}

func (r *recorder) Eventf(regarding, _ runtime.Object, kind, reason, action, note string, args ...any) {
	r.mu.Lock()
	defer r.mu.Unlock()
	o, ok := regarding.(client.Object)
	if !ok || o.GetResourceVersion() != "" {
		r.list = append(r.list, "BROKEN reference with a resourceVersion")
	}
	r.list = append(r.list, fmt.Sprintf("%s %s %s %s", kind, reason, action, fmt.Sprintf(note, args...)))
}

func (r *recorder) all() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return append([]string(nil), r.list...)
}

// hold freezes the health verdict of p, as the real health engine does when most proxies fail at once.
func (v *verdicts) hold(p *v1alpha1.Proxy) {
	v.mu.Lock()
	defer v.mu.Unlock()
	held := v.m[client.ObjectKeyFromObject(p)]
	held.Held, held.Reason = true, v1alpha1.ReasonSharedCauseSuspected
	v.m[client.ObjectKeyFromObject(p)] = held
}
