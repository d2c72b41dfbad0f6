package pool

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	clocktesting "k8s.io/utils/clock/testing"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/yaml"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

// tb is what testing.T and rapid.T have in common.
type tb interface {
	Helper()
	Fatalf(format string, args ...any)
}

var (
	poolKey   = types.NamespacedName{Namespace: "crawl", Name: "de"}
	settings  = Settings{ProvisioningTimeout: 15 * time.Minute, CooldownWindow: 10 * time.Minute, Installation: "first"}
	errKilled = errors.New("the operator was killed")
)

// objects is the content of the API server at one moment. Its objects are never changed in place.
type objects struct {
	pool    *v1alpha1.ProxyPool
	proxies map[string]*v1alpha1.Proxy
}

// world runs the real Reconciler and ledger in simulated time. It stands in for the API server, and
// with cloud for the Proxy controller. It checks the pool's bounds at every write.
type world struct {
	t     tb
	clock *clocktesting.FakeClock
	objects
	cloud
	version int

	r      *Reconciler
	store  *fleet.Store
	ledger *lease.Ledger

	// cachedPool and cachedProxies are what a stale cache shows, or nil.
	cachedPool, cachedProxies *objects
	// fault is asked before each write. It can perform the write itself, and its error replaces the
	// write.
	fault func(verb string, write func() error) error

	// admit changes each member that the operator creates or updates, as mutating admission does.
	admit func(*v1alpha1.Proxy)

	writes, liveReads int
	// created has the time of each creation, and lowestReady the lowest number of Ready members
	// since it was last reset.
	created     []time.Time
	lowestReady int
	events      []string
	deleted     map[string]int
}

func newWorld(t tb, spec string) *world {
	w := &world{
		t: t, clock: clocktesting.NewFakeClock(time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)),
		store: fleet.NewStore(), deleted: map[string]int{},
	}
	w.proxies, w.cloud = map[string]*v1alpha1.Proxy{}, newCloud()
	w.pool = &v1alpha1.ProxyPool{
		Namespace: poolKey.Namespace, Name: poolKey.Name, UID: "pool-uid",
	}
	w.pool.Spec.Template.Spec.Provider = "cloud"
	w.admit = func(*v1alpha1.Proxy) {}
	w.edit(spec)
	w.restart()
	return w
}

// restart replaces the operator with one that remembers nothing.
func (w *world) restart() {
	w.store = fleet.NewStore()
	for _, p := range w.proxies {
		w.publish(p)
	}

	var err error
	if w.ledger, err = lease.New(lease.Options{
		Fleet: w.store, Clock: w.clock, CooldownWindow: settings.CooldownWindow,
	}); err != nil {
		w.t.Fatalf("%v", err)
	}

	w.r = &Reconciler{
		Settings: settings, Ledger: w.ledger, Events: w, Metrics: w, Clock: w.clock,
		Leading: func() bool { return true }, cluster: (*api)(w),
	}
	w.r.Installation = w.installation
}

// edit lays YAML over the pool's spec.
func (w *world) edit(spec string) {
	w.changePool(func(p *v1alpha1.ProxyPool) {
		p.Generation++
		if err := yaml.UnmarshalStrict([]byte(spec), &p.Spec); err != nil {
			w.t.Fatalf("%s: %v", spec, err)
		}
	})
}

func (w *world) changePool(change func(*v1alpha1.ProxyPool)) {
	next := w.pool.DeepCopy()
	change(next)
	w.version++
	if next.ResourceVersion, w.pool = strconv.Itoa(w.version), next; next.DeletionTimestamp != nil &&
		len(next.Finalizers) == 0 {
		w.pool = nil
	}
}

func (w *world) deletePool(finalizers ...string) {
	w.changePool(func(p *v1alpha1.ProxyPool) {
		p.DeletionTimestamp, p.Finalizers = new(metav1.NewTime(w.clock.Now())), append(p.Finalizers, finalizers...)
	})
}

func (w *world) change(name string, change func(*v1alpha1.Proxy)) {
	next := w.proxies[name].DeepCopy()
	change(next)
	w.put(next)
}

func (w *world) put(p *v1alpha1.Proxy) {
	w.version++
	p.ResourceVersion, w.proxies[p.Name] = strconv.Itoa(w.version), p
	w.publish(p)
}

func (w *world) publish(p *v1alpha1.Proxy) {
	snapshot := fleet.FromObject(p, nil)
	key, verdict := snapshot.Key, snapshot.Reported
	w.store.Apply(snapshot)
	w.store.SetVerdict(key, verdict)
}

func (w *world) snapshot() *objects { return &objects{w.pool, maps.Clone(w.proxies)} }

func (w *world) reconcile() error {
	_, err := w.r.Reconcile(context.Background(), ctrl.Request{NamespacedName: poolKey})
	return err
}

// step lets time pass, and reconciles until the operator has nothing to write.
func (w *world) step(d time.Duration) {
	w.clock.Step(d)
	w.advanceCloud()
	for n, before := 0, -1; before != w.writes; n++ {
		before = w.writes
		if w.reconcile() != nil {
			break
		}
		if n > 200 {
			w.t.Fatalf("the operator does not stop writing: %+v", w.pool.Status)
		}
	}
	w.lowestReady = min(w.lowestReady, w.count(isReady))
}

func (w *world) run(d time.Duration) {
	for end := w.clock.Now().Add(d); w.clock.Now().Before(end); {
		w.step(resync)
	}
}

// settle runs until the pool is Ready and up to date with nothing left to delete, and starts new
// records.
func (w *world) settle() {
	w.t.Helper()
	for end := w.clock.Now().Add(6 * time.Hour); ; {
		w.step(resync)
		st := w.pool.Status
		if len(w.proxies) == int(st.DesiredReplicas) &&
			meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionReady) &&
			meta.IsStatusConditionTrue(st.Conditions, v1alpha1.ConditionUpToDate) {
			return
		}
		if w.clock.Now().After(end) {
			w.t.Fatalf("the pool has not settled with %d Proxies: %+v", len(w.proxies), st)
		}
	}
}

// started returns a world whose pool has settled.
func started(t tb, spec string) *world {
	t.Helper()
	w := newWorld(t, spec)
	w.settle()
	w.created, w.events, w.lowestReady = nil, nil, w.count(isReady)
	return w
}

func isLive(p *v1alpha1.Proxy) bool { return p.DeletionTimestamp == nil && p.PoolRef() != nil }

func isReady(p *v1alpha1.Proxy) bool {
	return isLive(p) && meta.IsStatusConditionTrue(p.Status.Conditions, v1alpha1.ConditionReady)
}

func inZone(zone string) func(*v1alpha1.Proxy) bool {
	return func(p *v1alpha1.Proxy) bool { return isReady(p) && placeOf(p).Zone == zone }
}

func (w *world) count(match func(*v1alpha1.Proxy) bool) (n int) {
	for _, p := range w.proxies {
		if match(p) {
			n++
		}
	}
	return n
}

func (w *world) names(match func(*v1alpha1.Proxy) bool) []string {
	return slices.DeleteFunc(sorted(w.proxies), func(name string) bool { return !match(w.proxies[name]) })
}

func (w *world) report(name string, result lease.Result) {
	if err := w.ledger.ReportProxy(context.Background(), fleet.FromObject(w.proxies[name], nil).LeaseKey(),
		lease.Report{Result: result, Target: "shop.example"}); err != nil {
		w.t.Fatalf("%v", err)
	}
}

// busiestHour returns the most creations within any hour.
func (w *world) busiestHour() (most int) {
	from := 0
	for i, at := range w.created {
		for at.Sub(w.created[from]) > time.Hour {
			from++
		}
		most = max(most, i-from+1)
	}
	return most
}

func (w *world) condition(kind string) metav1.Condition {
	return ptr.Deref(meta.FindStatusCondition(w.pool.Status.Conditions, kind), metav1.Condition{})
}

func (w *world) Eventf(_, _ runtime.Object, _, reason, _, note string, args ...any) {
	w.events = append(w.events, reason+": "+fmt.Sprintf(note, args...))
}
func (w *world) PoolMemberDeleted(_ types.NamespacedName, cause string)            { w.deleted[cause]++ }
func (w *world) PoolObserved(types.NamespacedName, *v1alpha1.ProxyPoolStatus, int) {}
func (w *world) PoolGone(types.NamespacedName)                                     {}

// bounds returns the most members and the fewest Ready members that the spec allows.
func (w *world) bounds() (most, fewestReady int) {
	desired, strategy := int(ptr.Deref(w.pool.Spec.Replicas,
		w.pool.Status.DesiredReplicas)), ptr.Deref(w.pool.Spec.Strategy, v1alpha1.Strategy{})
	surge, _ := intstr.GetScaledValueFromIntOrPercent(intstr.ValueOrDefault(strategy.MaxSurge,
		intstr.FromString("25%")), desired, true)
	down, _ := intstr.GetScaledValueFromIntOrPercent(intstr.ValueOrDefault(strategy.MaxUnavailable,
		intstr.FromInt32(0)), desired, false)
	if a := w.pool.Spec.Autoscaling; a != nil && (desired < int(a.MinReplicas) || desired > int(a.MaxReplicas)) {
		w.t.Fatalf("%d members are desired under %+v", desired, a)
	}

	if strategy.MaxSurge == nil {
		surge += w.awaited()
	}
	return desired + surge, desired - down
}

// awaited counts the members that are banned by a site for which requests wait.
func (w *world) awaited() (n int) {
	_, uses := w.ledger.Observe(types.NamespacedName{Namespace: poolKey.Namespace}, w.names(isLive))
	for _, use := range uses {
		if use.Awaited {
			n++
		}
	}
	return n
}

// api is the world as the Reconciler sees it.
type api world

func (a *api) pool(_ context.Context, _ types.NamespacedName, live bool) (*v1alpha1.ProxyPool, error) {
	if !live && a.cachedPool != nil {
		return a.cachedPool.pool, nil
	}
	return a.objects.pool, nil
}

func (a *api) members(_ context.Context, _ types.NamespacedName, live bool) (members []*v1alpha1.Proxy, _ error) {
	proxies := a.proxies
	if live {
		a.liveReads++
	} else if a.cachedProxies != nil {
		proxies = a.cachedProxies.proxies
	}

	for _, p := range proxies {
		if p.PoolRef() != nil {
			members = append(members, p)
		}
	}
	return members, nil
}

func (a *api) unowned(_ context.Context, key types.NamespacedName) (unowned []*v1alpha1.Proxy, _ error) {
	for _, p := range ptr.Deref(a.cachedProxies, a.objects).proxies {
		if formerPool(p) == key.Name {
			unowned = append(unowned, p)
		}
	}
	return unowned, nil
}

func (a *api) write(verb string, write func() error) error {
	if a.writes++; a.fault != nil {
		if err := a.fault(verb, write); err != nil {
			return err
		}
	}
	return write()
}

var errConflict = apierrors.NewConflict(schema.GroupResource{}, "", errors.New("the object has changed"))

func (a *api) changePool(pool *v1alpha1.ProxyPool, change func(*v1alpha1.ProxyPool)) error {
	return a.write("pool", func() error {
		if a.objects.pool == nil || a.objects.pool.ResourceVersion != pool.ResourceVersion {
			return errConflict
		}
		(*world)(a).changePool(change)
		return nil
	})
}

func (a *api) setStatus(
	_ context.Context, pool *v1alpha1.ProxyPool, status v1alpha1.ProxyPoolStatus,
) (*v1alpha1.ProxyPool, error) {
	err := a.changePool(pool, func(p *v1alpha1.ProxyPool) { p.Status = *status.DeepCopy() })
	return a.objects.pool, err
}

func (a *api) setFinalizer(_ context.Context, pool *v1alpha1.ProxyPool, present bool) error {
	return a.changePool(pool, func(p *v1alpha1.ProxyPool) {
		if controllerutil.RemoveFinalizer(p, v1alpha1.FinalizerMembers); present {
			controllerutil.AddFinalizer(p, v1alpha1.FinalizerMembers)
		}
	})
}

func (a *api) create(ctx context.Context, p *v1alpha1.Proxy) error {
	if err := ctx.Err(); err != nil {
		return err
	}

	w := (*world)(a)
	most, _ := w.bounds()
	return a.write("create", func() error {
		if w.proxies[p.Name] != nil {
			return apierrors.NewAlreadyExists(schema.GroupResource{}, p.Name)
		}

		p.UID, p.CreationTimestamp = types.UID(fmt.Sprint("uid-",
			w.version)), metav1.NewTime(w.clock.Now()).Rfc3339Copy()
		w.admit(p)
		w.put(p.DeepCopy())
		w.created = append(w.created, w.clock.Now())
		if n := w.count(isLive); n > most {
			w.t.Fatalf("creating %s makes %d members, and at most %d are allowed", p.Name, n, most)
		}
		return nil
	})
}

func (a *api) dryRun(_ context.Context, p *v1alpha1.Proxy) error {
	return a.write("dry run", func() error {
		a.admit(p)
		return nil
	})
}

func (a *api) dryRunUpdate(context.Context, *v1alpha1.Proxy, *v1alpha1.Proxy) error {
	return a.write("dry run", func() error { return nil })
}

func (a *api) dryRunDelete(context.Context, *v1alpha1.Proxy) error {
	return a.write("dry run", func() error { return nil })
}

func (a *api) update(_ context.Context, from, to *v1alpha1.Proxy) error {
	return a.write("update", func() error {
		if p := a.proxies[from.Name]; p == nil || p.ResourceVersion != from.ResourceVersion {
			return errConflict
		}
		a.admit(to)
		(*world)(a).put(to)
		return nil
	})
}

func (a *api) delete(_ context.Context, p *v1alpha1.Proxy) error {
	w := (*world)(a)
	return a.write("delete", func() error {
		now := w.proxies[p.Name]
		if now == nil || now.UID != p.UID || now.DeletionTimestamp != nil {
			return nil
		}
		if now.PoolRef() == nil {
			w.t.Fatalf("deleting %s, which is no member", p.Name)
		}

		w.deleteProxy(p.Name)
		if w.pool != nil && w.pool.DeletionTimestamp == nil && w.pool.UID == now.PoolRef().UID && isReady(now) {
			if _, fewest := w.bounds(); w.count(isReady) < fewest {
				w.t.Fatalf("deleting %s leaves %d Ready members, and at least %d are required",
					p.Name, w.count(isReady), fewest)
			}
		}
		return nil
	})
}

func (w *world) deleteProxy(name string) {
	w.change(name, func(p *v1alpha1.Proxy) { p.DeletionTimestamp = new(metav1.NewTime(w.clock.Now())) })
}
