package operator

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/client-go/tools/leaderelection/resourcelock"
)

// electionObject is one Lease with optimistic concurrency, for elections in simulated time.
type electionObject struct {
	mu      sync.Mutex
	lease   coordinationv1.Lease
	deleted atomic.Bool
}

// candidate is client-go's elector and lock within a fence, on a line to the object that can be cut.
type candidate struct {
	coordinationclient.LeaseInterface
	object  *electionObject
	cut     atomic.Bool
	fence   *fence
	elected chan struct{}
}

var errCut = errors.New("no route to the API server")

func (c *candidate) Leases(string) coordinationclient.LeaseInterface { return c }

func (c *candidate) Get(context.Context, string, metav1.GetOptions) (*coordinationv1.Lease, error) {
	c.object.mu.Lock()
	defer c.object.mu.Unlock()
	if c.cut.Load() {
		return nil, errCut
	}
	if c.object.deleted.Load() {
		return nil, apierrors.NewNotFound(coordinationv1.Resource("leases"), "")
	}
	return c.object.lease.DeepCopy(), nil
}

func (c *candidate) Create(_ context.Context, l *coordinationv1.Lease, _ metav1.CreateOptions) (*coordinationv1.Lease, error) {
	c.object.mu.Lock()
	defer c.object.mu.Unlock()
	c.object.deleted.Store(false)
	l.DeepCopyInto(&c.object.lease)
	return l, nil
}

func (c *candidate) Update(_ context.Context, l *coordinationv1.Lease, _ metav1.UpdateOptions) (*coordinationv1.Lease, error) {
	c.object.mu.Lock()
	defer c.object.mu.Unlock()
	if c.cut.Load() {
		return nil, errCut
	}
	if l.Generation != c.object.lease.Generation {
		return nil, apierrors.NewConflict(coordinationv1.Resource("leases"), l.Name, errors.New("written in between"))
	}
	l.DeepCopyInto(&c.object.lease)
	c.object.lease.Generation++
	return c.object.lease.DeepCopy(), nil
}

// stand lets one more stand for election until ctx ends.
func (o *electionObject) stand(ctx context.Context, name string, e election) *candidate {
	c := &candidate{object: o, elected: make(chan struct{})}
	c.fence = &fence{now: time.Now, Interface: &resourcelock.LeaseLock{Client: c, LockConfig: resourcelock.ResourceLockConfig{Identity: name}}}
	go leaderelection.RunOrDie(logr.NewContext(ctx, logr.Discard()), leaderelection.LeaderElectionConfig{
		Lock: c.fence, LeaseDuration: e.term, RenewDeadline: e.renewDeadline, RetryPeriod: e.retry, ReleaseOnCancel: true,
		Callbacks: leaderelection.LeaderCallbacks{OnStartedLeading: func(context.Context) { close(c.elected) }, OnStoppedLeading: func() {}},
	})
	return c
}

// Whenever the leader falls silent, a standby leads within the election lease, and not before the leader's fence has closed.
func TestATakeoverIsNeitherLateNorEarly(t *testing.T) {
	t.Parallel()
	for _, lease := range []time.Duration{5 * time.Second, 6 * time.Second, 7400 * time.Millisecond, 15 * time.Second, 30 * time.Second, 5 * time.Minute} {
		for at := 3 * time.Second; at < 4*time.Second; at += 17 * time.Millisecond {
			synctest.Test(t, func(t *testing.T) {
				var o electionObject
				first := o.stand(t.Context(), "first", electionWithin(lease))
				<-first.elected
				second := o.stand(t.Context(), "second", electionWithin(lease))
				<-time.After(at)
				first.cut.Store(true)
				began := time.Now()
				<-second.elected
				if took := time.Since(began); took > lease-lease/20 || first.fence.holds() || !second.fence.holds() {
					t.Errorf("lease %s, silent after %s: followed %s later; the first may act: %t, the second: %t", lease, at, took, first.fence.holds(), second.fence.holds())
				}
			})
		}
	}
}

// A leader that ends before it has learnt of its successor, as one does that is frozen and then terminated.
func TestAFormerLeaderDoesNotGiveUpItsSuccessorsLease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var o electionObject
		ctx, end := context.WithCancel(t.Context())
		first := o.stand(ctx, "first", electionWithin(15*time.Second))
		synctest.Wait()
		l, err := first.Get(ctx, "", metav1.GetOptions{})
		fatal(t, err)
		*l.Spec.HolderIdentity = "second"
		_, err = first.Update(ctx, l, metav1.UpdateOptions{})
		fatal(t, err)
		end()
		synctest.Wait()
		if holder := *o.lease.Spec.HolderIdentity; holder != "second" || first.fence.holds() {
			t.Errorf("the holder is %q; the first may act: %t", holder, first.fence.holds())
		}
	})
}

func TestDeletingTheLeaseMakesNoSecondLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const lease = 15 * time.Second
		var o electionObject
		first := o.stand(t.Context(), "first", electionWithin(lease))
		<-first.elected
		second := o.stand(t.Context(), "second", electionWithin(lease))
		<-time.After(3200 * time.Millisecond)
		first.cut.Store(true)
		o.deleted.Store(true)
		began := time.Now()
		<-second.elected
		if took := time.Since(began); first.fence.holds() || took > lease {
			t.Errorf("followed after %s; the first may act: %t", took, first.fence.holds())
		}
	})
}

// Its ledger knows nothing of what was granted in between, and its --lease-startup-hold is over.
func TestAFormerLeaderDoesNotLeadAgain(t *testing.T) {
	t.Parallel()
	for name, meanwhile := range map[string]func(o *electionObject){
		"its successor has given the Lease up": func(o *electionObject) { *o.lease.Spec.HolderIdentity = ""; o.lease.Generation++ },
		"the Lease is gone":                    func(o *electionObject) { o.deleted.Store(true); o.lease.Generation++ },
	} {
		synctest.Test(t, func(t *testing.T) {
			var o electionObject
			first := o.stand(t.Context(), "first", electionWithin(15*time.Second))
			synctest.Wait()
			// It was frozen between two renewals for longer than its term.
			first.fence.mu.Lock()
			first.fence.until = time.Now()
			first.fence.mu.Unlock()
			o.mu.Lock()
			meanwhile(&o)
			o.mu.Unlock()
			for range 150 {
				if <-time.After(100 * time.Millisecond); first.fence.holds() {
					t.Fatalf("%s: it may act again", name)
				}
			}
		})
	}
}

func fatal(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
