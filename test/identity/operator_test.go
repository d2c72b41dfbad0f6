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

// settings are what tells one operator from another.
type settings struct {
	name  string
	owner provider.Owner
	at    *cluster
	// namespace confines the operator; collects is --gc-allow-namespaced.
	namespace string
	collects  bool
	// provider makes the operator's provider; nil is one on the world's backend.
	provider func(provider.Owner) provider.Provider
}

// operator is a whole operator, wired by internal/operator.
type operator struct {
	settings
	w    *world
	down bool
	api  client.Client

	entries entries
	store   *fleet.Store
	core    *wiring.Core

	// collected are the orphans deleted so far, over all restarts.
	collected []gc.Orphan
}

func (w *world) operator(s settings) *operator {
	w.t.Helper()
	o := &operator{settings: s, w: w}
	if o.provider == nil {
		o.provider = func(owner provider.Owner) provider.Provider {
			return w.backend.Provider(entry, owner, provider.Window{Clock: w.clock, CallTimeout: callTimeout, Visibility: visibility, Skew: skew})
		}
	}
	o.start()
	w.operators = append(w.operators, o)
	return o
}

// start begins anew, with nothing but what is on record.
func (o *operator) start() {
	o.w.t.Helper()
	o.down = false
	o.api = o.at.api
	if o.namespace != "" {
		o.api = confined(o.w.t, o.at.api, o.namespace)
	}
	p := instrument.WithMetrics(o.provider(o.owner), entry, o.w.clock, unmeasured{})
	o.entries = entries{registry.Handle{Name: entry, Revision: "1", Provider: p}}
	o.store = fleet.NewStore()
	options, err := wiring.ParseFlags("--max-replacing=100%", "--gc-interval=1m", "--gc-min-age="+minAge.String(),
		"--namespace="+o.namespace, fmt.Sprint("--gc-allow-namespaced=", o.collects))
	must(o.w.t, err)
	o.core, err = wiring.NewCore(options, wiring.Environment{
		Client: o.api, Live: o.api, CloudInit: o.api, Auth: o.api,
		Store: o.store, Providers: once{o.entries}, Owner: o.owner, Clock: o.w.clock, Events: silent{}, Random: func() float64 { return 0.5 },
	})
	must(o.w.t, err)
	o.core.Reconciler.Health = answering{o} // rounds set the verdicts themselves
	o.feed()
	o.seed()
}

// restartAs begins anew under another installation.
func (o *operator) restartAs(owner provider.Owner) {
	o.w.t.Helper()
	o.owner = owner
	o.start()
}

// round is everything an operator does, once. Probes go first: what a status says is believed before any pass has looked
// at it, as it may happen between a write and the pass that it causes.
func (o *operator) round() {
	o.w.t.Helper()
	if o.down {
		return
	}
	o.feed()
	o.probe()
	for _, p := range o.proxies() {
		o.pass(client.ObjectKeyFromObject(&p))
	}
	o.feed()
	for _, key := range o.observe() {
		o.pass(key)
	}
	o.feed()
	o.sweep()
}

func (o *operator) pass(key types.NamespacedName) {
	o.w.t.Helper()
	if _, err := o.core.Reconciler.Reconcile(o.w.t.Context(), ctrl.Request{NamespacedName: key}); err != nil {
		o.w.t.Errorf("%s: pass over %s: %v", o.name, key, err)
	}
}

// observe lets the observer list once and returns the Proxies that it woke. Its loop ends by itself, for the list ends its context.
func (o *operator) observe() (woken []types.NamespacedName) {
	o.w.t.Helper()
	ctx, cancel := context.WithCancel(o.w.t.Context())
	defer cancel()
	queue := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[ctrl.Request]())
	defer queue.ShutDown()
	must(o.w.t, o.core.Triggers.Start(ctx, queue))
	must(o.w.t, o.core.Observer.Start(context.WithValue(ctx, stopKey{}, cancel)))
	for queue.Len() > 0 {
		req, _ := queue.Get()
		woken = append(woken, req.NamespacedName)
	}
	return woken
}

// sweep lets the collector sweep once. A breaker that holds would make every survival worthless.
func (o *operator) sweep() {
	o.w.t.Helper()
	r := o.core.Collector.Sweep(o.w.t.Context())
	if restricted := o.namespace != "" && !o.collects; restricted != (r.Skipped == gc.SkipRestricted) || !restricted && r.Skipped != "" {
		o.w.t.Errorf("%s: the sweep was skipped: %q", o.name, r.Skipped)
	}
	of := r.Of(entry)
	if of.Err != nil || len(of.Held)+len(of.Failed) > 0 {
		o.w.t.Errorf("%s: the sweep did not get through: %+v", o.name, of)
	}
	o.collected = append(o.collected, of.Deleted...)
}

// feed brings the store up to what the API server has.
func (o *operator) feed() {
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

// seed takes over the verdicts on record, as the health engine does at its start.
func (o *operator) seed() {
	for _, p := range o.store.Select("", nil) {
		o.store.SetVerdict(p.Key, p.Reported)
	}
}

// probe finds everything healthy that has an address: whatever is withheld, it is not for want of an answer.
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

// offered returns what clients would be given.
func (o *operator) offered() (out []*fleet.Proxy) {
	for _, p := range o.store.List("", nil) {
		if p.Withheld() == fleet.WithheldNot {
			out = append(out, p)
		}
	}
	return out
}

// serves reports whether every one of the Proxies is Ready and offered.
func (o *operator) serves(keys ...types.NamespacedName) bool {
	for _, key := range keys {
		p, s := o.at.get(key), o.store.Get(key)
		if p == nil || p.Status.Phase != v1alpha1.PhaseReady || s == nil || s.Withheld() != fleet.WithheldNot {
			return false
		}
	}
	return true
}
