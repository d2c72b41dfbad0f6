package identity

import (
	"context"
	"fmt"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/gc"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	wiring "github.com/egress-proxies/egress-proxies-operator/internal/operator"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// settings are what distinguishes one operator from another.
type settings struct {
	name    string
	owner   provider.Owner
	cluster *cluster
	// namespace confines the operator to one namespace.
	namespace string
	// collects is the value of --gc-allow-namespaced.
	collects bool
	// provider creates the operator's provider. If it is nil, the provider uses the world's backend.
	provider func(provider.Owner) provider.Provider
}

// operator is a complete operator, wired by internal/operator.
type operator struct {
	settings
	w    *world
	down bool
	api  client.Client

	providers providerList
	store     *fleet.Store
	core      *wiring.Core

	// collected are the orphans deleted so far, over all restarts.
	collected []gc.Orphan
}

func (w *world) operator(s settings) *operator {
	w.t.Helper()
	o := &operator{settings: s, w: w}
	if o.provider == nil {
		o.provider = func(owner provider.Owner) provider.Provider {
			return w.backend.Provider(providerName, owner, provider.Window{Clock: w.clock, CallTimeout: callTimeout, Visibility: visibility, Skew: skew})
		}
	}

	o.start()
	w.operators = append(w.operators, o)
	return o
}

// start starts or restarts the operator, which keeps only what the API server has stored.
func (o *operator) start() {
	o.w.t.Helper()
	o.down = false
	o.api = o.cluster.api
	if o.namespace != "" {
		o.api = confined(o.w.t, o.cluster.api, o.namespace)
	}

	p := instrument.WithMetrics(o.provider(o.owner), providerName, o.w.clock, noMetrics{})
	o.providers = providerList{registry.Handle{Name: providerName, Revision: "1", Provider: p}}
	o.store = fleet.NewStore()

	options, err := wiring.ParseFlags("--max-replacing=100%", "--gc-interval=1m", "--gc-min-age="+minAge.String(),
		"--namespace="+o.namespace, fmt.Sprint("--gc-allow-namespaced=", o.collects))
	must(o.w.t, err)
	o.core, err = wiring.NewCore(options, wiring.Environment{
		Client: o.api, Live: o.api, CloudInit: o.api, Auth: o.api,
		Store: o.store, Providers: listOnce{o.providers}, Owner: o.owner, Clock: o.w.clock, Events: noEvents{}, Random: func() float64 { return 0.5 },
	})
	must(o.w.t, err)
	o.core.Reconciler.Health = storedVerdicts{o} // each round sets the verdicts itself

	o.syncStore()
	o.loadVerdicts()
}

// restartAs restarts the operator with another owner.
func (o *operator) restartAs(owner provider.Owner) {
	o.w.t.Helper()
	o.owner = owner
	o.start()
}

// round runs each part of the operator once. Probes run first, so that a status is trusted before any
// reconcile has checked it. That can also happen between a write and the reconcile that it triggers.
func (o *operator) round() {
	o.w.t.Helper()
	if o.down {
		return
	}

	o.syncStore()
	o.probe()
	for _, p := range o.proxies() {
		o.reconcile(client.ObjectKeyFromObject(&p))
	}

	o.syncStore()
	for _, key := range o.observe() {
		o.reconcile(key)
	}

	o.syncStore()
	o.sweep()
}

func (o *operator) reconcile(key types.NamespacedName) {
	o.w.t.Helper()
	if _, err := o.core.Reconciler.Reconcile(o.w.t.Context(), ctrl.Request{NamespacedName: key}); err != nil {
		o.w.t.Errorf("%s: pass over %s: %v", o.name, key, err)
	}
}

// observe lets the observer list once, and returns the Proxies that it enqueued. The observer's
// loop ends because the list cancels its context.
func (o *operator) observe() (enqueued []types.NamespacedName) {
	o.w.t.Helper()
	ctx, cancel := context.WithCancel(o.w.t.Context())
	defer cancel()
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[ctrl.Request]())
	defer queue.ShutDown()

	must(o.w.t, o.core.Triggers.Start(ctx, queue))
	must(o.w.t, o.core.Observer.Start(context.WithValue(ctx, stopKey{}, cancel)))

	for queue.Len() > 0 {
		req, _ := queue.Get()
		enqueued = append(enqueued, req.NamespacedName)
	}
	return enqueued
}

// sweep runs the garbage collector once. It fails the test if deletions were held back, because an
// instance that survives would then prove nothing.
func (o *operator) sweep() {
	o.w.t.Helper()
	r := o.core.Collector.Sweep(o.w.t.Context())
	if restricted := o.namespace != "" && !o.collects; restricted != (r.Skipped == gc.SkipRestricted) || !restricted && r.Skipped != "" {
		o.w.t.Errorf("%s: the sweep was skipped: %q", o.name, r.Skipped)
	}

	of := r.Of(providerName)
	if of.Err != nil || len(of.Held)+len(of.Failed) > 0 {
		o.w.t.Errorf("%s: the sweep did not get through: %+v", o.name, of)
	}
	o.collected = append(o.collected, of.Deleted...)
}

// syncStore updates the store to match the API server.
func (o *operator) syncStore() {
	present := map[types.NamespacedName]struct{}{}
	for _, p := range o.proxies() {
		present[client.ObjectKeyFromObject(&p)] = struct{}{}
		o.store.Apply(fleet.FromObject(&p, nil))
	}

	for _, p := range o.store.Select("", nil) {
		if _, ok := present[p.Key]; !ok {
			o.store.Remove(p.Key, p.UID)
		}
	}
}

// loadVerdicts takes the verdicts from the statuses, as the health engine does when it starts.
func (o *operator) loadVerdicts() {
	for _, p := range o.store.Select("", nil) {
		o.store.SetVerdict(p.Key, p.Reported)
	}
}

// probe marks every Proxy that has an address as healthy, so that no Proxy is withheld because of a
// failed probe.
func (o *operator) probe() {
	for _, p := range o.store.Select("", nil) {
		if p.Probeable() && p.Verdict.Health != fleet.Healthy {
			o.store.SetVerdict(p.Key, fleet.Verdict{
				Subject: p.Subject(), Health: fleet.Healthy, Reason: v1alpha1.ReasonProbeSucceeded, At: o.w.clock.Now(),
			})
		}
	}
}

// proxies returns the Proxies that the operator is responsible for.
func (o *operator) proxies() []v1alpha1.Proxy {
	o.w.t.Helper()
	var list v1alpha1.ProxyList
	must(o.w.t, o.api.List(o.w.t.Context(), &list, client.InNamespace(o.namespace)))
	return list.Items
}

// available returns the proxies that clients can get.
func (o *operator) available() (out []*fleet.Proxy) {
	for _, p := range o.store.List("", nil) {
		if p.Withheld() == fleet.WithheldNot {
			out = append(out, p)
		}
	}
	return out
}

// serves reports whether all of the Proxies are Ready and available to clients.
func (o *operator) serves(keys ...types.NamespacedName) bool {
	for _, key := range keys {
		p, s := o.cluster.get(key), o.store.Get(key)
		if p == nil || p.Status.Phase != v1alpha1.PhaseReady || s == nil || s.Withheld() != fleet.WithheldNot {
			return false
		}
	}
	return true
}
