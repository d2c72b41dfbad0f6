package proxy

import (
	"context"
	"math/rand/v2"
	"time"

	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/handler"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// pass holds the state of one reconcile of one Proxy.
type pass struct {
	r   *Reconciler
	key types.NamespacedName
	// base is the Proxy as last read or written. p is the working copy, and status patches are the
	// difference between base and p.
	base, p *v1alpha1.Proxy
	// writtenVersions are the resourceVersions that this reconcile's writes produced, oldest first.
	writtenVersions []string

	handle     registry.Handle
	configured bool
	creds      *provider.Credentials
	want       desired
	// secrets holds the credentials and cloud-init data that must be redacted from conditions,
	// Events and logs.
	secrets *message.Secrets
	// blocked, if set, explains why the instance must not be created, replaced or updated.
	// Observation and health probes continue.
	blocked *blocked

	observed observedState
	inst     *provider.Instance
	err      error
	// fromList is true if inst comes from the cached periodic list of instances rather than from a
	// Get call.
	fromList bool

	// sharedCauseSuspected is true if the instance has been Unhealthy for too long, but the cause
	// may lie outside the instance.
	sharedCauseSuspected bool
	// longPostponed is true if the provider's API rate limit delays polling for at least longWait.
	longPostponed bool

	// queuedFor is the replacement budget in which this Proxy is waiting for a slot, or nil.
	// holders names the Proxies that hold the slots.
	queuedFor *budget
	holders   []string

	// goneNote is the text of a pending Event about an instance that disappeared without the
	// operator deleting it, or "".
	goneNote string

	// failedAsync is true if the creation failure being handled happened after the backend had
	// accepted the Create call.
	failedAsync bool

	// requeueBy is an upper bound on the requeue delay, set by requeueNoLaterThan. Zero means no bound.
	requeueBy time.Duration
}

// blocked holds the reason and message for the Provisioned condition when a configuration error
// prevents changes to the instance.
type blocked struct{ reason, message string }

func (r *Reconciler) newPass(p *v1alpha1.Proxy) *pass {
	ps := &pass{r: r, key: client.ObjectKeyFromObject(p)}
	r.memory.resetIfRecreated(ps.key, p.UID)
	ps.reset(p)
	return ps
}

// reset makes p the working copy of the reconcile, and a deep copy of p the base for patches. It
// stages the correction of times that lie in the future. The caller must not use p afterwards.
func (ps *pass) reset(p *v1alpha1.Proxy) {
	p.ManagedFields = nil // managedFields are about half of the object to copy, and no patch needs them
	ps.base, ps.p = p.DeepCopy(), p

	correctTimes(&p.Status, ps.now().Time)
	if rec := p.Status.Instance; rec != nil && !rec.RequestedAt.Equal(&ps.base.Status.Instance.RequestedAt) {
		// The corrected time makes the request look recent, which must not get its Create repeated.
		ps.r.memory.setCreateReturned(ps.key, rec.Attempt, rec.RequestedAt.Time)
	}
}

// refresh replaces the cached copy of the Proxy with a fresh read from the API server. It returns a
// conflict if a new Proxy has taken the name, because the reconcile's memory belongs to the old one.
func (ps *pass) refresh(ctx context.Context) error {
	live, err := ps.readLive(ctx)
	if err != nil {
		return err
	}
	if live.UID != ps.p.UID {
		return conflict(ps.key.Name, "the cache is behind")
	}
	ps.reset(live)
	return nil
}

// readLive reads the Proxy from the API server, bypassing the cache. The timeout keeps a hanging
// server from blocking a worker.
func (ps *pass) readLive(ctx context.Context) (*v1alpha1.Proxy, error) {
	ctx, cancel := context.WithTimeout(ctx, apiTimeout)
	defer cancel()
	p := &v1alpha1.Proxy{}
	return p, ps.r.Live.Get(ctx, ps.key, p)
}

// ref returns the provider's reference to the instance in the Proxy's status. ok is false if the
// status has no instance.
func (ps *pass) ref() (ref provider.Ref, ok bool) {
	rec := ps.p.Status.Instance
	if rec == nil {
		return provider.Ref{}, false
	}
	return provider.Ref{
		ID: ps.p.Status.ProviderID, UID: string(ps.p.UID), Attempt: rec.Attempt, RequestedAt: rec.RequestedAt.Time,
	}, true
}

// requeueJittered requeues the Proxy after d, or after ps.requeueBy if that is shorter, with jitter.
func (ps *pass) requeueJittered(d time.Duration) ctrl.Result {
	if ps.requeueBy > 0 && ps.requeueBy < d {
		d = ps.requeueBy
	}
	return requeueAfter(ps.r.jitter(d))
}

// retry requeues the Proxy with the backoff for a failure that n consecutive failures preceded. If
// the backend requested the delay, nothing shortens it, not even an edit of the Proxy.
func (ps *pass) retry(f failure, n int) ctrl.Result {
	if f.backendDelay {
		d := ps.r.jitter(f.delay.After(n))
		ps.r.memory.startCooldown(ps.key, ps.r.Clock.Now().Add(d))
		return requeueAfter(d)
	}
	res := ps.requeueJittered(f.delay.After(n))
	ps.r.memory.setBackoffEnd(ps.key, ps.r.Clock.Now().Add(res.RequeueAfter))
	return res
}

// retryWithBackoff counts a failure and requeues the Proxy with a growing delay. If the backend's
// circuit breaker is open, it uses the breaker's delay instead. Retrying too early is harmless
// then, because the breaker keeps the call from reaching the backend.
func (ps *pass) retryWithBackoff(f failure) ctrl.Result {
	if f.breakerOpen {
		return ps.requeueJittered(f.delay.After(0))
	}
	return ps.retry(f, ps.countFailure())
}

// countFailure counts an error, and returns the number of consecutive errors before it.
func (ps *pass) countFailure() int { return ps.r.memory.countFailure(ps.key, ps.r.Clock.Now()) }

// requeueAfter requeues the Proxy after exactly d. It sets the priority explicitly, because a
// requeue without a priority keeps the item's previous priority, and a Proxy that once had low
// priority would keep it.
func requeueAfter(d time.Duration) ctrl.Result {
	return ctrl.Result{RequeueAfter: d, Priority: new(0)}
}

// requeueWithin requeues the Proxy after d, or after ps.requeueBy if that is shorter, without jitter.
func (ps *pass) requeueWithin(d time.Duration) ctrl.Result {
	if ps.requeueBy > 0 && ps.requeueBy < d {
		d = ps.requeueBy
	}
	return requeueAfter(d)
}

// steady returns the result for a Proxy that needs no polling. The periodic list of instances,
// watches and health probes enqueue the Proxy when something changes. A requeue that ps.requeueBy
// demands gets low priority.
func (ps *pass) steady() ctrl.Result {
	if ps.requeueBy > 0 {
		return ctrl.Result{RequeueAfter: ps.requeueBy, Priority: new(handler.LowPriority)}
	}
	return ctrl.Result{}
}

// poll schedules the next check of the instance. The delay starts at one second, and doubles up to
// limit while the state is unchanged.
func (ps *pass) poll(limit time.Duration) ctrl.Result {
	n := ps.r.memory.countPoll(ps.key, ps.observed)
	return ps.requeueJittered(backoff.Doubling{First: time.Second, Limit: limit}.After(n))
}

// recoveryPoll is the delay before the first poll after a Create or Delete call that is part of
// replacing a dead instance.
const recoveryPoll = 100 * time.Millisecond

// pollAfterCall schedules the first poll after a Create or Delete call. A Proxy that is replacing a
// dead instance polls almost immediately, because other dead Proxies may be waiting for its slot in
// the replacement budget.
func (ps *pass) pollAfterCall(limit time.Duration) ctrl.Result {
	n := ps.r.memory.countPoll(ps.key, ps.observed)
	if n == 0 && ps.p.Status.RecoveringSince != nil {
		return ps.requeueJittered(recoveryPoll)
	}
	return ps.requeueJittered(backoff.Doubling{First: time.Second, Limit: limit}.After(n))
}

// jitter randomly changes d by up to 10% in either direction, so that Proxies that were created
// together are not polled together.
func (r *Reconciler) jitter(d time.Duration) time.Duration {
	random := r.Random
	if random == nil {
		random = rand.Float64
	}
	return d + time.Duration((random()-0.5)*0.2*float64(d))
}
