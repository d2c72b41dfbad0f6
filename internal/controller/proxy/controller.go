package proxy

import (
	"context"
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/overlap"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/serverclock"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// Providers looks up a configured provider by name.
type Providers interface {
	Lookup(name string) (registry.Handle, bool)
}

// Health gives access to the results of the health engine, which probes the proxies. Its methods must
// not block. Verdict returns the latest result for a Proxy, or false if there is no result yet.
type Health interface {
	Verdict(key types.NamespacedName) (v fleet.Verdict, ok bool)
	// Replaceable reports whether the Proxy may be replaced for being Unhealthy. That requires that
	// this process has seen probes of exactly this instance, address and credentials (subject)
	// fail, and that most other proxies are not failing too. unsure is true if the Proxy is
	// Unhealthy, but the failure is not yet known to be its own fault.
	Replaceable(key types.NamespacedName, subject fleet.Subject) (replaceable, unsure bool)
}

// Observations gives access to the cached result of periodically listing each provider's instances.
// Its methods must not block.
type Observations interface {
	// Seen returns the listed instance with the given ID that belongs to the Proxy with the given
	// UID. ok is false if there is no recent list, or if the list does not contain the instance.
	Seen(providerName, uid, id string) (inst provider.Instance, ok bool)
	// Strays returns the listed instances that belong to the Proxy with the given UID, but have an
	// ID other than id.
	Strays(providerName, uid, id string) []provider.Instance
}

// Fleet is the in-memory view of all Proxies, from which the reconciler learns how many are being
// replaced. Its methods must not block.
type Fleet interface {
	Count(fleet.Scope) fleet.Count
	Get(types.NamespacedName) *fleet.Proxy
}

// Leases is the part of the lease ledger that the reconciler needs to drain an instance. Its
// methods must not block.
type Leases interface {
	// Withdraw stops new leases on the instance identified by key, and returns the number of leases
	// that are still active.
	Withdraw(key fleet.LeaseKey) (live int)
	// Readmit undoes Withdraw, so that the instance can be leased again.
	Readmit(key fleet.LeaseKey)
}

// Intervals holds the reconciler's poll intervals and timeouts.
type Intervals struct {
	// ProvisioningPoll and DeletionPoll are the maximum intervals between polls of an instance that
	// is being created or deleted. Polling starts at one second and backs off to these values.
	ProvisioningPoll time.Duration
	DeletionPoll     time.Duration
	// DriftPoll is the interval at which each provider's instances are listed. After deleting a
	// duplicate instance, the reconciler waits this long for the duplicate to disappear from the list.
	DriftPoll time.Duration
	// QuotaRetry is the delay before a call that failed with ErrQuotaExceeded is retried.
	QuotaRetry time.Duration
	// Provisioning is the maximum time that an instance may take to reach the Running state.
	Provisioning time.Duration
	// Drain is the maximum time for which active leases may delay a replacement or a deletion.
	Drain time.Duration
}

// Reconciler reconciles Proxies. Metrics, Overlap, ServerClock and the functions are optional, and
// all other fields are required.
type Reconciler struct {
	// AllowTenantTrust is true if the operator honors the CA certificates that users set in a
	// Proxy's spec.endpoint.siteCA.
	AllowTenantTrust bool
	// Installation is the ID of this installation.
	Installation string
	// Client reads from the informer cache and performs all writes. Live reads directly from the
	// API server.
	Client client.Client
	Live   client.Reader
	// CloudInit and Auth read Secrets from separate caches, which hold only the Secrets with the
	// cloud-init label and the proxy-auth label respectively.
	CloudInit client.Reader
	Auth      client.Reader

	Providers Providers
	Health    Health
	// AwaitsProbe is that of the health engine. It is optional.
	AwaitsProbe  func(types.NamespacedName, v1alpha1.Probe) bool
	Observations Observations
	Fleet        Fleet
	Leases       Leases
	Events       events.EventRecorder
	Metrics      Recorder
	Clock        clock.PassiveClock
	// ServerClock converts the API server's timestamps to Clock.
	ServerClock *serverclock.Clock
	// CallTimeout is the timeout of one backend call. It also limits how long after
	// status.instance.requestedAt a Create may be sent.
	CallTimeout time.Duration
	Intervals   Intervals
	// MaxReplacing limits how many instances of one provider are replaced at a time in each
	// namespace. See slots.go.
	MaxReplacing Share
	// Leading reports whether this process is certain to still be the leader. It must not block.
	Leading func() bool
	// WithinTerm returns a child of ctx that ends as soon as Leading is false.
	WithinTerm func(ctx context.Context) (context.Context, context.CancelFunc)
	// FleetIsStale reports whether the cached Proxies or pools may be out of date. No reconcile starts
	// meanwhile. It must not block.
	FleetIsStale func() bool
	// SecretsAreStale reports whether CloudInit or Auth may be out of date. It must not block.
	SecretsAreStale func() bool
	// Overlap says when to leave a Proxy to another installation.
	Overlap *overlap.Guard
	// Random returns numbers in [0,1) that add jitter to requeue delays. It defaults to rand.Float64.
	Random func() float64

	memory               memory
	ownWrites            ownWriteFilter
	rollouts, recoveries budget
	waiting              waitingList
	lists                sharedLists
	// triggers is set by SetupWithManager. It is nil if the reconciler runs without a manager, and
	// then no watch events arrive either.
	triggers *Triggers
}

// Reconcile reconciles one Proxy. It blocks for at most a few backend calls.
func (r *Reconciler) Reconcile(ctx context.Context, req ctrl.Request) (ctrl.Result, error) {
	var own []string
	r.ownWrites.begin(req.NamespacedName)
	defer func() {
		if r.ownWrites.end(req.NamespacedName, own) {
			r.triggers.Wake(req.NamespacedName)
		}
		r.wakeQueued()
	}()

	p := &v1alpha1.Proxy{}
	if err := r.Client.Get(ctx, req.NamespacedName, p); err != nil {
		if apierrors.IsNotFound(err) {
			r.forget(req.NamespacedName)
		}
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if r.termIsOver() {
		// A leader keeps running after its term. It does not know the leases that a new leader has
		// granted, so it would consider an instance drained too early. The check comes after the
		// read, so that it also catches a process that was paused before the read.
		return requeueAfter(time.Second), nil
	}
	if r.FleetIsStale != nil && r.FleetIsStale() {
		return requeueAfter(time.Second), nil
	}

	if r.WithinTerm != nil {
		var cancel context.CancelFunc
		ctx, cancel = r.WithinTerm(ctx)
		defer cancel()
	}

	ctx, end := instrument.WithPass(ctx)
	defer end()

	ps := r.newPass(p)
	res, err := ps.run(ctx)
	own = ps.ignorableVersions(res, err)
	if ps.p.Status.Instance == nil {
		// No instance was recorded in the status, so the Proxy gives up its reservation under the
		// provider's maxInstances limit.
		r.memory.unreserve(ps.key)
	}

	ps.releaseClaims()
	ps.updateWaitingList()
	if !ps.p.Managed() {
		r.memory.forgetIfIdle(ps.key)
	}

	log := ctrl.LoggerFrom(ctx).V(1)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) || errors.Is(err, errTermOver) {
		// The Proxy was changed or deleted during the reconcile, or the term has ended. The
		// decisions were based on stale data, so drop them and retry.
		ps.metrics().Pass(ps.observedLabel(), PassDropped)
		log.Info("pass dropped", "seen", ps.observed, "because", err.Error())
		return ps.requeueJittered(time.Second), nil
	}

	ps.metrics().Pass(ps.observedLabel(), passResult(err))
	log.Info("pass", "seen", ps.observed, "phase", ps.p.Status.Phase, "again", res.RequeueAfter.String())
	return res, err
}

// errTermOver takes the place of a write that would come after the leader's term.
var errTermOver = errors.New("the leader's term has ended")

func (r *Reconciler) termIsOver() bool { return r.Leading != nil && !r.Leading() }

// forget drops all in-memory state of a Proxy that no longer exists.
func (r *Reconciler) forget(key types.NamespacedName) {
	r.memory.forget(key)
	r.rollouts.release(key)
	r.recoveries.release(key)
	r.waiting.leave(key)
	r.lists.forget(key)
}

func passResult(err error) string {
	if err != nil {
		return PassError
	}
	return PassOK
}

func (ps *pass) run(ctx context.Context) (ctrl.Result, error) {
	switch {
	case !ps.p.DeletionTimestamp.IsZero():
		return inSpan(ctx, spanDelete, ps.deletion)
	case ps.p.Managed():
		return inSpan(ctx, spanManaged, ps.managed)
	}

	if wait := ps.r.Overlap.WaitIfContested(overlapObject(ps.base)); wait > 0 {
		return requeueAfter(wait), nil
	}
	return ps.commit(ctx, ps.external(ctx))
}

var _ reconcile.Reconciler = (*Reconciler)(nil)
