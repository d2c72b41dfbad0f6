package election

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
)

// Caches are the replica's copies of the API server's objects.
type Caches interface {
	// ProxiesAreStale reports whether the cached Proxies may be out of date. It must not block.
	ProxiesAreStale() bool
	// Relist makes the caches stale until they have read all objects again. It must not block.
	Relist()
}

// Options configure an Elector. All fields except AfterOutage are required.
type Options struct {
	Leases Leases
	// Name is the name of the Lease.
	Name string
	// Identity identifies this process as the Lease's holder, and must be unique to it.
	Identity string
	// Takeover is the longest time from a leader's last renewal until a standby leads. It is 5 s or
	// more.
	Takeover time.Duration
	// AfterOutage says that this process has had to wait for the API server.
	AfterOutage bool
	Caches      Caches
	Log         logr.Logger
}

// Elector takes part in the election. Its methods are safe for concurrent use.
type Elector struct {
	mandate
	o       Options
	timing  timing
	elected chan struct{}
	// claim is what this replica knows about its own hold on the Lease. It is replaced atomically
	// instead of being locked, because every request of a crawler reads it.
	claim  atomic.Pointer[claim]
	report reporter

	// Only Run uses the following fields.
	lease     leaseObject
	candidate candidate
	delay     takeoverDelay
}

// New returns an Elector that is a standby until Run has taken the Lease. It makes no request.
func New(o Options) *Elector {
	t := timingWithin(o.Takeover)
	e := &Elector{
		started: make(chan struct{}),
		o:       o, timing: t, elected: make(chan struct{}),
		lease:  leaseObject{leases: o.Leases, name: o.Name, self: o.Identity, timing: t},
		report: reporter{log: o.Log},
	}
	e.claim.Store(&claim{})
	if o.AfterOutage {
		e.candidate.failed(time.Now())
	}
	return e
}

// LeadingFor returns an Elector whose term as leader has just begun, so that a benchmark can
// include the cost of checking the leadership.
func LeadingFor(term time.Duration) *Elector {
	e := &Elector{}
	e.claim.Store(&claim{termEnd: time.Now().Add(term)})
	return e
}

// Elected is closed once this replica has taken the Lease.
func (e *Elector) Elected() <-chan struct{} { return e.elected }

// State returns the role of this replica. It does not block.
func (e *Elector) State() State { return e.claim.Load().state(time.Now()) }

// InTerm reports whether this replica is the leader and its last renewal of the Lease is still
// valid (the state Leading).
func (e *Elector) InTerm() bool { return e.State() == Leading }

// Serves reports whether this replica serves crawlers. It does so while it leads, and while it is a
// leader that cannot renew the Lease and knows of no other holder (the state CutOff).
func (e *Elector) Serves() bool {
	state := e.State()
	return state == Leading || state == CutOff
}

// CutOffSince returns when the leader's last renewal of the Lease ran out, if the leader is cut off
// from the API server (the state CutOff). Otherwise it returns the zero time.
func (e *Elector) CutOffSince() time.Time {
	if c := e.claim.Load(); c.state(time.Now()) == CutOff {
		return c.termEnd
	}
	return time.Time{}
}

// Run takes part in the election. It blocks until this replica has lost the leadership for good,
// which is an error, or until ctx ends. When ctx ends it releases the Lease, so everything that
// serves or acts must have stopped before ctx ends.
func (e *Elector) Run(ctx context.Context) error {
	defer e.revoke()
	for {
		if e.State() == Standby {
			e.campaign(ctx)
		} else {
			e.renew(ctx)
		}

		if reason := e.claim.Load().deposed; reason != nil {
			return fmt.Errorf("leader election lost: %w", reason)
		}

		select {
		case <-ctx.Done():
			e.resign(context.WithoutCancel(ctx))
			return nil
		case <-time.After(e.timing.retry):
		}
	}
}

// campaign performs one election step of a standby: it reads the Lease, and takes it if it may.
func (e *Elector) campaign(ctx context.Context) {
	found, err := e.read(ctx)
	if err != nil {
		return
	}

	now := time.Now()
	next := e.candidate.read(found, e.o.Identity, now, e.timing)
	switch e.delay.apply(next, e.o.Caches.ProxiesAreStale(), now) {
	case wait:
		if e.candidate.grace != graceOwed {
			e.change(claim.succeeded)
		}
	case testWrites:
		if e.request(ctx, e.lease.annotate) == nil {
			e.candidate.writesWork(time.Now())
		}
	case take:
		if e.hold(ctx) == nil {
			close(e.elected)
		}
	}
}

// renew performs one election step of an elected replica: it renews the Lease, or gives up the
// leadership for good if the Lease is lost.
func (e *Elector) renew(ctx context.Context) {
	if c := e.claim.Load(); c.state(time.Now()) == Leading && c.failure == nil {
		// The Lease is usually as this replica left it, so try to renew it without reading it
		// first.
		if err := e.hold(ctx); !isOutdated(err) {
			return
		}
	}

	found, err := e.read(ctx)
	switch {
	case err != nil:
	case found.exists && found.holder != e.o.Identity:
		e.depose(errors.New("another replica has taken the Lease"))
	case !found.exists && !e.InTerm():
		e.depose(errors.New("the Lease is gone, so another replica may have led"))
	default:
		err = e.hold(ctx)
	}

	if since := e.CutOffSince(); !since.IsZero() && time.Since(since) >= maxCutOff {
		e.depose(fmt.Errorf("the Lease could not be renewed for %s: %w", maxCutOff, err))
	}
}

// hold takes or renews the Lease.
func (e *Elector) hold(ctx context.Context) error {
	start := time.Now()
	if err := e.request(ctx, e.lease.hold); err != nil {
		return err
	}

	e.change(func(c claim) claim { return c.renewed(start, e.timing) })
	if started := e.extend(ctx, start.Add(e.timing.term)); started != nil {
		// Log the end of the leader's term when it happens, because a request to the API server can
		// hang past that time.
		context.AfterFunc(started.ctx, func() { e.report.observe(e.claim.Load) })
	}
	return nil
}

// resign ends this replica's term, and only then releases the Lease if it still holds it, so that a
// standby cannot take over during the term.
func (e *Elector) resign(ctx context.Context) {
	wasStandby := e.State() == Standby
	e.depose(errors.New("the operator is stopping"))
	if wasStandby {
		return
	}

	found, err := e.lease.read(ctx)
	if err == nil && found.holder == e.o.Identity {
		err = e.lease.release(ctx)
	}
	if err != nil {
		e.o.Log.V(1).Info("the election Lease was not released", "error", err.Error())
	}
}

func (e *Elector) depose(reason error) {
	e.change(func(c claim) claim {
		c.deposed = reason
		return c
	})
	e.revoke()
}

// read reads the Lease. If the Lease shows that the API server has lost changes, read makes the
// caches list all objects again.
func (e *Elector) read(ctx context.Context) (found record, err error) {
	before := e.lease.known
	err = e.request(ctx, func(ctx context.Context) error {
		found, err = e.lease.read(ctx)
		return err
	})

	if err == nil && wasSetBack(before, e.lease.known) {
		e.o.Log.Info("the election Lease is missing or older than before, as after a restore; reading all objects again")
		e.o.Caches.Relist()
	}
	return found, err
}

// request makes one request to the API server, and notes a failure.
func (e *Elector) request(ctx context.Context, send func(context.Context) error) error {
	e.change(func(c claim) claim { return c.requesting(time.Now(), e.timing) })
	err := send(ctx)
	if err != nil && !isOutdated(err) && ctx.Err() == nil {
		e.change(func(c claim) claim { return c.failed(err) })
		e.candidate.failed(time.Now())
	}
	return err
}

func (e *Elector) change(next func(claim) claim) {
	c := next(*e.claim.Load())
	e.claim.Store(&c)
	e.report.observe(e.claim.Load)
}
