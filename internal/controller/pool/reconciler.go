package pool

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/overlap"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/serverclock"
)

const (
	// A pool is reconciled this often without an event, because ages, timeouts and load change by
	// themselves. That reads only memory.
	resync, autoscalingResync = 15 * time.Second, 2 * time.Second
	// retryDelay follows a failed write of a member. The queue's backoff does not apply, because
	// the status write before it is an event.
	retryDelay = 10 * time.Second
	// reconcileTimeout keeps an API server that hangs from holding a worker.
	reconcileTimeout = time.Minute
)

// Ledger is what pools need of the lease ledger. Its methods do not block.
type Ledger interface {
	SetPool(lease.Pool)
	RemovePool(types.NamespacedName)
	Observe(pool types.NamespacedName, members []string) (lease.Demand, []lease.Use)
}

// Recorder records the metrics of pools.
type Recorder interface {
	PoolObserved(key types.NamespacedName, status *v1alpha1.ProxyPoolStatus, load int)
	PoolMemberDeleted(key types.NamespacedName, cause string)
	PoolGone(key types.NamespacedName)
}

// Reconciler reconciles ProxyPools. All exported fields except ServerClock, WithinTerm, HasProvider
// and Overlap are required.
type Reconciler struct {
	Settings
	Ledger  Ledger
	Events  events.EventRecorder
	Metrics Recorder
	Clock   clock.PassiveClock
	// ServerClock converts the API server's timestamps to Clock.
	ServerClock *serverclock.Clock
	// Leading reports whether this process may act now. It must not block.
	Leading func() bool
	// WithinTerm returns a child of ctx that ends when this process may no longer act.
	WithinTerm func(ctx context.Context) (context.Context, context.CancelFunc)
	// HasProvider reports whether this installation can use a provider in a namespace. It must not
	// block.
	HasProvider func(namespace, provider string) bool
	// Overlap says when to leave a pool to another installation. It needs HasProvider.
	Overlap *overlap.Guard

	mu sync.Mutex
	// cluster is nil while ProxyPools cannot be watched.
	cluster cluster
	memory  map[types.NamespacedName]memory
}

// memory is what a reconcile leaves for the next one of the same pool.
type memory struct {
	uid     types.UID
	history history
	members int
	failed  failedWrite
	// admitted has the results of the dry runs for the pool's generation admittedGeneration.
	admitted           admittedSpecs
	admittedGeneration int64
}

// Reconcile brings one pool a step closer to its spec.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	r.mu.Lock()
	run := &run{Reconciler: r, cluster: r.cluster, key: req.NamespacedName}
	r.mu.Unlock()
	if run.cluster == nil {
		r.forget(run.key)
		return ctrl.Result{}, nil // every pool is reconciled when the watch starts
	}
	if !r.Leading() {
		return ctrl.Result{RequeueAfter: time.Second}, nil
	}

	if r.WithinTerm != nil {
		var cancel context.CancelFunc
		ctx, cancel = r.WithinTerm(ctx)
		defer cancel()
	}

	ctx, cancel := context.WithTimeout(ctx, reconcileTimeout)
	defer cancel()

	again, err := run.reconcile(ctx)
	if err == nil {
		err = run.includeInBackups(ctx)
	}
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return ctrl.Result{RequeueAfter: time.Second}, nil // the event of the other write usually comes sooner
	}
	if err != nil {
		return ctrl.Result{}, err
	}
	return ctrl.Result{RequeueAfter: again}, nil
}

func (r *Reconciler) forget(key types.NamespacedName) {
	r.Ledger.RemovePool(key)
	r.Metrics.PoolGone(key)
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.memory, key)
}

// run is one reconcile.
type run struct {
	*Reconciler
	cluster cluster
	key     types.NamespacedName
	pool    *v1alpha1.ProxyPool
	// members belong to pool, and strays to an earlier pool of the same name.
	members, strays []*v1alpha1.Proxy
	// unowned come from a pool of this name, and no pool controls them.
	unowned []*v1alpha1.Proxy
	// held says that the last plan was made without writes to members.
	held bool
}

func (r *run) reconcile(ctx context.Context) (again time.Duration, err error) {
	if r.unowned, err = r.cluster.unowned(ctx, r.key); err != nil {
		return 0, err
	}
	if err := r.read(ctx, false); err != nil {
		return 0, err
	}
	if wait := r.waitForOtherInstallation(); wait > 0 {
		r.forget(r.key)
		return min(wait, resync), nil
	}

	if r.settled() {
		if p := r.decide(); p.actions() == 0 {
			return r.next(), r.apply(ctx, p)
		}
	} else if r.pool == nil && len(r.strays) == 0 {
		r.forget(r.key)
		return 0, nil
	} else if r.awaitsRetry() {
		return resync, r.apply(ctx, r.decide())
	}

	if err := r.read(ctx, true); err != nil {
		return 0, err
	}

	if err := r.deleteStrays(ctx); err != nil {
		return 0, err
	}
	if r.pool == nil {
		r.forget(r.key)
		return 0, nil
	}
	if present, wanted := r.finalizer(); present != wanted {
		return resync, r.setFinalizer(ctx, wanted)
	}
	if !r.settled() {
		return resync, nil
	}

	p := r.decide()
	if r.lastFailure().isRejection() {
		if err := tryFirstWrite(ctx, r.cluster, p); rejection.Message(err) != "" {
			r.noteWrite(v1alpha1.PoolReasonMemberRejected, err)
			return 0, err
		}
	}
	return r.next(), r.apply(ctx, p)
}

// deleteStrays deletes the members of earlier pools. Kubernetes would collect them too, but not every API
// server runs with a garbage collector.
func (r *run) deleteStrays(ctx context.Context) error {
	for _, p := range r.strays {
		write := fmt.Sprintf("deleting %s, a member of a deleted pool", p.Name)
		err := r.cluster.delete(ctx, p)
		rejection.Report(r.Events, "Proxy", p, write, err)
		if err == nil {
			continue
		}

		err = fmt.Errorf("%s: %w", write, err)
		if r.pool != nil && rejection.Message(err) != "" {
			r.noteWrite(v1alpha1.PoolReasonMemberRejected, err)
		}
		return err
	}

	r.strays = nil
	return nil
}

func (r *run) setFinalizer(ctx context.Context, present bool) error {
	err := r.cluster.setFinalizer(ctx, r.pool, present)
	if err != nil {
		err = fmt.Errorf("writing the finalizer: %w", err)
	}
	if err == nil || rejection.Message(err) != "" {
		r.noteWrite(v1alpha1.ReasonWriteRejected, err)
	}
	return err
}

// read reads the pool before its members. The garbage collector removes the members' references
// before it lets an orphaning pool go, so in this order a live read never takes an orphan for a
// member of a deleted pool.
func (r *run) read(ctx context.Context, live bool) (err error) {
	if r.pool, err = r.cluster.pool(ctx, r.key, live); err != nil {
		return err
	}

	all, err := r.cluster.members(ctx, r.key, live)
	if err != nil {
		return err
	}

	r.members, r.strays = nil, nil
	for _, p := range all {
		if r.pool != nil && p.PoolRef().UID == r.pool.UID {
			r.members = append(r.members, p)
		} else if p.DeletionTimestamp.IsZero() {
			r.strays = append(r.strays, p)
		}
	}

	// The status names the first stray whose deletion is rejected, and must not change with each retry.
	slices.SortFunc(r.strays, func(a, b *v1alpha1.Proxy) int { return strings.Compare(a.Name, b.Name) })

	if live && len(r.strays) > 0 && r.pool == nil {
		// A pool that was created after the first read can already have members from another leader.
		if pool, err := r.cluster.pool(ctx, r.key, true); err != nil || pool != nil {
			r.strays = nil
			return err
		}
	}
	return nil
}

// settled reports whether nothing needs to be done before the pool's members can be managed.
func (r *run) settled() bool {
	if r.pool == nil || len(r.strays) > 0 {
		return false
	}
	present, wanted := r.finalizer()
	return present == wanted && !r.orphaning()
}

func (r *run) orphaning() bool {
	return !r.pool.DeletionTimestamp.IsZero() && slices.Contains(r.pool.Finalizers, metav1.FinalizerOrphanDependents)
}

func (r *run) finalizer() (present, wanted bool) {
	present = controllerutil.ContainsFinalizer(r.pool, v1alpha1.FinalizerMembers)
	// No finalizer can be added to a deleted object.
	return present, r.pool.DeletionTimestamp.IsZero() || present && len(r.members) > 0 && !r.orphaning()
}

func (r *run) next() time.Duration {
	if a := r.pool.Spec.Autoscaling; a != nil {
		return min(autoscalingResync, scaleDownDelay(a))
	}
	return resync
}

func (r *run) decide() plan {
	in := input{
		Settings:    r.Settings,
		Pool:        r.pool,
		Members:     r.members,
		Unowned:     r.unowned,
		HasProvider: r.hasProvider,
		Now:         r.Clock.Now(),
	}

	names := make([]string, len(r.members))
	in.Created = make([]time.Time, len(r.members))
	for i, p := range r.members {
		names[i] = p.Name
		in.Created[i] = r.ServerClock.Local(string(p.UID), p.CreationTimestamp.Time, in.Now)
	}
	r.offer(&r.pool.Status)
	in.Demand, in.Uses = r.Ledger.Observe(r.key, names)
	r.remember(func(m *memory) {
		in.History = m.history
		in.Rejected = m.failed.rejected
		in.RejectedGeneration = m.failed.generation
		in.Admitted = m.admittedFor(r.pool)
		in.Hold = in.Now.Before(m.failed.retryAt) || !r.settled()
	})

	r.held = in.Hold
	return decide(in)
}

// offer tells the ledger whether requests can make the pool grow.
func (r *run) offer(status *v1alpha1.ProxyPoolStatus) {
	a := r.pool.Spec.Autoscaling
	if a == nil || !r.pool.DeletionTimestamp.IsZero() {
		r.Ledger.RemovePool(r.key)
		return
	}

	p := lease.Pool{
		Key:        r.key,
		Placements: map[string]map[string]string{},
		Empty:      status.ReadyReplicas == 0,
		Full:       status.DesiredReplicas >= a.MaxReplicas,
	}
	p.Tier = policy.Tier(r.pool.Spec.Template.Spec.Tier) //nolint:gosec // admission allows 0 to 9
	p.Encrypted = r.pool.Spec.Template.Spec.TLS != nil
	for _, t := range templatesOf(r.pool) {
		p.Placements[t.name] = t.spec.AttributeMap()
	}
	r.Ledger.SetPool(p)
}

func (r *run) remember(use func(*memory)) {
	r.mu.Lock()
	defer r.mu.Unlock()

	m := r.memory[r.key]
	if m.uid != r.pool.UID {
		m = memory{uid: r.pool.UID}
	}
	if use(&m); r.memory == nil {
		r.memory = map[types.NamespacedName]memory{}
	}
	r.memory[r.key] = m
}

// apply writes the status and then the members.
func (r *run) apply(ctx context.Context, p plan) error {
	if before := r.pool.Status; p.actions() > 0 || !equality.Semantic.DeepEqual(before, p.status) {
		pool, err := r.setStatus(ctx, p.status)
		if err != nil {
			return err
		}
		r.pool = pool
		r.announceStatus(ctx, &before, p)
		r.offer(&p.status)
	}

	r.Metrics.PoolObserved(r.key, &p.status, p.load)
	r.remember(func(m *memory) { m.history, m.members = p.history, len(r.members) })
	err := r.act(ctx, p)
	if !r.held {
		r.noteWrite(v1alpha1.PoolReasonMemberRejected, err)
	}
	return err
}
