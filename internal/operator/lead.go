package operator

import (
	"context"
	"errors"
	"os"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/util/uuid"
	coordinationv1 "k8s.io/client-go/kubernetes/typed/coordination/v1"
	corev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// fence is an election lock that knows until when this process may act as the leader: from the start of its last
// successful renewal for the term that it has put on record. The manager's own word comes too late: a process that was
// paused (a VM frozen, a machine swapping) believes to lead until its next renewal fails, and another one leads by then.
type fence struct {
	resourcelock.Interface
	now func() time.Time

	mu    sync.Mutex
	until time.Time // end of the term of the last successful renewal; zero when there is none
	// others is the term of another one that had the lock when it was last read, else 0; missed is since when the lock is gone after that.
	others time.Duration
	missed time.Time
	// deposed: this process has led, and another one has or may have since. client-go would let it go on with a Lease that is
	// free again, and so with a ledger that knows nothing of the other's leases and is past its --lease-startup-hold.
	deposed bool
}

// What the manifests have to grant, in the operator's own namespace. What is to be created has no name yet that RBAC could
// compare; the name of the rest is the default of --leader-election-id.
//
// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,verbs=create,namespace=egress-proxies-system
// +kubebuilder:rbac:groups=coordination.k8s.io,resources=leases,resourceNames=egress-proxies-operator,verbs=get;update,namespace=egress-proxies-system

// newFence returns the election lock for o. It does not dial.
func newFence(cfg *rest.Config, o *Options) (*fence, error) {
	host, err := os.Hostname()
	if err != nil {
		return nil, err
	}
	// A copy, for AddUserAgent hands its argument back: the time-out would cut every watch of the process.
	cfg = rest.AddUserAgent(rest.CopyConfig(cfg), "leader-election")
	cfg.Timeout = max(o.leaseDuration/3, time.Second) // below the renewal's deadline: one hung request is not the end
	core, err := corev1.NewForConfig(cfg)
	if err != nil {
		return nil, err
	}
	coordination, err := coordinationv1.NewForConfig(cfg)
	if err != nil {
		return nil, err
	}
	lock, err := resourcelock.New(resourcelock.LeasesResourceLock, ownNamespace(o), o.leaderID, core, coordination,
		resourcelock.ResourceLockConfig{Identity: host + "_" + string(uuid.NewUUID())})
	if err != nil {
		return nil, err
	}
	return &fence{Interface: lock, now: time.Now}, nil
}

// Get reads the lock. A standby counts the term from when the bytes last changed, and client-go has the time of renewal in them in whole
// seconds: it would miss a renewal within the same second, and lead before the leader's fence has closed.
func (f *fence) Get(ctx context.Context) (*resourcelock.LeaderElectionRecord, []byte, error) {
	r, raw, err := f.Interface.Get(ctx)
	if err != nil {
		return nil, nil, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.others, f.missed = 0, time.Time{}
	if r.HolderIdentity != f.Identity() {
		f.deposed = f.deposed || !f.until.IsZero()
		f.until, f.others = time.Time{}, max(term(r), time.Second)
	}
	return r, r.RenewTime.AppendFormat(raw, time.RFC3339Nano), nil
}

func term(r *resourcelock.LeaderElectionRecord) time.Duration {
	return time.Duration(r.LeaseDurationSeconds) * time.Second
}

// Create takes a lock that does not exist. One that was deleted under another holder is left to that one for its term. A leader
// whose term is over cannot tell who had it last.
func (f *fence) Create(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	f.mu.Lock()
	if f.missed.IsZero() {
		f.missed = f.now()
	}
	early := f.now().Sub(f.missed) < f.others
	f.deposed = f.deposed || !f.until.IsZero() && !before(f.now(), f.until)
	f.mu.Unlock()
	if early {
		return errors.New("the Lease was deleted, and the term of its holder is not over")
	}
	return f.renew(r, func() error { return f.Interface.Create(ctx, r) })
}

// Update takes, renews or gives up the lock.
func (f *fence) Update(ctx context.Context, r resourcelock.LeaderElectionRecord) error {
	return f.renew(r, func() error { return f.Interface.Update(ctx, r) })
}

func (f *fence) renew(r resourcelock.LeaderElectionRecord, write func() error) error {
	start := f.now() // before the call: the lease runs from when the server stored it at the earliest
	if r.HolderIdentity != f.Identity() {
		return f.giveUp(write)
	}
	f.mu.Lock()
	deposed := f.deposed
	f.mu.Unlock()
	if deposed {
		return errors.New("another replica may have led in between")
	}
	if err := write(); err != nil {
		return err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.until, f.others = start.Add(term(&r)), 0
	return nil
}

// giveUp closes the fence before anybody else can know. client-go gives up what it last believed to hold, whoever has it by then:
// a third replica would lead beside the successor.
func (f *fence) giveUp(write func() error) error {
	f.mu.Lock()
	f.until = time.Time{}
	followed := f.others > 0
	f.mu.Unlock()
	if followed {
		return nil
	}
	return write()
}

// holds reports whether the election lease can still be this process's. It does not block.
func (f *fence) holds() bool {
	f.mu.Lock()
	until := f.until
	f.mu.Unlock()
	return before(f.now(), until)
}

// LeadingFor returns the leadership check of a process whose term has just begun, so that a benchmark can include its cost.
func LeadingFor(term time.Duration) func() bool {
	return (&fence{now: time.Now, until: time.Now().Add(term)}).holds
}

// before asks both clocks: the monotonic one stands still while a machine is suspended, the wall clock can be set.
func before(now, until time.Time) bool {
	return now.Before(until) && now.Round(0).Before(until.Round(0))
}
