package election

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"
	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
)

// cluster is one Lease with optimistic concurrency, for elections in simulated time. test/operator
// has the same outages with a real API server.
type cluster struct {
	t        *testing.T
	takeover time.Duration
	started  int

	mu      sync.Mutex
	lease   *coordinationv1.Lease
	version int
}

func newCluster(t *testing.T) *cluster { return &cluster{t: t, takeover: 15 * time.Second} }

func (c *cluster) deleteLease() { c.restore(nil) }

func (c *cluster) restore(backup *coordinationv1.Lease) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lease = backup
	if backup != nil {
		c.version, _ = strconv.Atoi(backup.ResourceVersion)
	}
}

func (c *cluster) holder() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return recordOf(c.lease).holder
}

func (c *cluster) store(lease *coordinationv1.Lease) (*coordinationv1.Lease, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	stored := ""
	if c.lease != nil {
		stored = c.lease.ResourceVersion
	}
	if lease.ResourceVersion != stored {
		return nil, apierrors.NewConflict(coordinationv1.Resource("leases"), lease.Name, errors.New("it has changed"))
	}

	c.version++
	c.lease = lease.DeepCopy()
	c.lease.ResourceVersion = strconv.Itoa(c.version)
	return c.lease.DeepCopy(), nil
}

func (c *cluster) load() (*coordinationv1.Lease, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.lease == nil {
		return nil, apierrors.NewNotFound(coordinationv1.Resource("leases"), "")
	}
	return c.lease.DeepCopy(), nil
}

type fault int32

const (
	works fault = iota
	refuses
	isSilent
	// isSlow applies a write at once, and responds after the client has given up.
	isSlow
	deniesWrites
	// notFound is a load balancer without a backend.
	notFound
	// freezes holds the process in its next request, whatever the timeout, and then fails that request.
	freezes
)

// connection is the way of one replica to the cluster.
type connection struct {
	coordinationclient.LeaseInterface
	cluster *cluster
	fault   atomic.Int32
}

func (c *cluster) connect() *connection { return &connection{cluster: c} }

func (c *connection) set(f fault) {
	c.fault.Store(int32(f))
	synctest.Wait()
}

func (c *connection) Leases(string) coordinationclient.LeaseInterface { return c }

func (c *connection) Get(ctx context.Context, _ string, _ metav1.GetOptions) (*coordinationv1.Lease, error) {
	return c.send(ctx, http.MethodGet, c.cluster.load)
}

func (c *connection) Create(
	ctx context.Context, l *coordinationv1.Lease, _ metav1.CreateOptions,
) (*coordinationv1.Lease, error) {
	return c.send(ctx, http.MethodPost, func() (*coordinationv1.Lease, error) { return c.cluster.store(l) })
}

func (c *connection) Update(
	ctx context.Context, l *coordinationv1.Lease, _ metav1.UpdateOptions,
) (*coordinationv1.Lease, error) {
	return c.send(ctx, http.MethodPut, func() (*coordinationv1.Lease, error) { return c.cluster.store(l) })
}

func (c *connection) send(
	ctx context.Context, method string, serve func() (*coordinationv1.Lease, error),
) (*coordinationv1.Lease, error) {
	leases := coordinationv1.Resource("leases")
	switch fault(c.fault.Load()) {
	case works:
	case refuses:
		return nil, errors.New("connection refused")
	case isSlow:
		serve()
		fallthrough
	case isSilent:
		<-ctx.Done()
		return nil, ctx.Err()
	case deniesWrites:
		if method != http.MethodGet {
			return nil, apierrors.NewForbidden(leases, "", errors.New("denied"))
		}
	case notFound:
		return nil, apierrors.NewGenericServerResponse(http.StatusNotFound, method, leases, "", "no backend", 0, true)
	case freezes:
		for fault(c.fault.Load()) == freezes && c.cluster.t.Context().Err() == nil {
			<-time.After(100 * time.Millisecond)
		}
		return nil, context.DeadlineExceeded
	}
	return serve()
}

// replica is a running Elector with its caches.
type replica struct {
	*Elector
	*connection
	relists atomic.Int32
	stale   atomic.Bool
	cancel  context.CancelFunc
	ended   chan error

	mu     sync.Mutex
	logged []string
}

func (r *replica) ProxiesAreStale() bool { return r.stale.Load() }

func (r *replica) Relist() { r.relists.Add(1) }

func (r *replica) log(_, line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.logged = append(r.logged, line)
}

func (r *replica) lines() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.logged)
}

func (r *replica) stop() {
	r.cancel()
	<-r.ended
}

func (c *cluster) start(afterOutage bool) *replica {
	c.started++
	r := &replica{connection: c.connect(), ended: make(chan error, 1)}
	r.Elector = New(Options{
		Leases: r.connection, Identity: fmt.Sprint("replica-", c.started),
		Takeover: c.takeover, AfterOutage: afterOutage,
		Caches: r, Log: funcr.New(r.log, funcr.Options{}),
	})

	var ctx context.Context
	ctx, r.cancel = context.WithCancel(c.t.Context())
	go func() {
		defer close(r.ended)
		r.ended <- r.Run(ctx)
	}()

	c.t.Cleanup(r.stop)
	synctest.Wait()
	return r
}

func (c *cluster) leader() *replica {
	r := c.start(false)
	<-r.Elected()
	return r
}

// pair returns a leader and a standby whose steps do not coincide.
func (c *cluster) pair() (leader, standby *replica) {
	leader = c.leader()
	pass(130 * time.Millisecond)
	standby = c.start(false)
	pass(time.Second)
	return leader, standby
}

// pass lets simulated time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

// during calls check every 100 ms of simulated time.
func during(d time.Duration, check func()) {
	for end := time.Now().Add(d); time.Now().Before(end); {
		pass(100 * time.Millisecond)
		check()
	}
}
