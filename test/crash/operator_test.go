package crash

import (
	"context"
	"fmt"
	"hash/fnv"
	"time"

	"github.com/go-logr/logr"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/proxy"
	wiring "github.com/egress-proxies/egress-proxies-operator/internal/operator"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// An operator is parked at these places, which come before each access to state that it shares with
// the other operator. A place after an access would add nothing, because the other operator cannot
// observe what happens until the next access.
const (
	atIdle      = "idle"
	atCached    = "read from the cache"
	atLive      = "read live"
	atFinalizer = "write the finalizer"
	atStatus    = "write the status"
	atPlan      = "Plan"
	atGet       = "Get"
	atList      = "ListByTag"
	atCreate    = "Create"
	atDelete    = "Delete"
	// Create and Delete check the backend before they send, so the other operator may also act
	// between the check and the call.
	atSendCreate = "send the creation"
	atSendDelete = "send the deletion"
)

// fingerprint is a hash of a history. Equal histories lead to equal states.
type fingerprint uint64

func (f fingerprint) with(what ...any) fingerprint {
	h := fnv.New64a()
	_, _ = fmt.Fprintln(h, uint64(f), what)
	return fingerprint(h.Sum64())
}

// evidence tracks the reads that confirm that an instance other than the one in the status is
// surplus. They must come in this order: the instance is listed, the status is read live, and the
// instance in the status is seen.
type evidence int

const (
	listed evidence = iota + 1
	readLive
	sawRecorded
)

// after returns next if ok is true and next directly follows e. Otherwise it returns e.
func (e evidence) after(next evidence, ok bool) evidence {
	if ok && e == next-1 {
		return next
	}
	return e
}

// operator is one of two processes of one installation that reconcile the same Proxy.
type operator struct {
	d    *operatorPair
	name string
	task *task
	r    *proxy.Reconciler
	park func(place string)

	// past summarizes everything that it has learned since it started, which determines its actions.
	past fingerprint
	// wait is how long it would sleep after its last reconcile.
	wait  time.Duration
	wrote bool
	// cache is the stale copy that its cache serves during this reconcile, or nil if the cache is
	// up to date.
	cache *v1alpha1.Proxy
	// read is the object's version at the start of the reconcile. proven is true once a successful
	// write, or a live read of the same version, has confirmed that this version was the latest.
	read   string
	proven bool
	// evidence says which of the reads that allow the deletion of a stray instance the reconcile
	// has made.
	evidence evidence
	// asked is the ID of its last Get, which is the ID in the status as this reconcile knows it.
	asked string
	// fault is applied to the next call that it sends.
	fault providertest.Fault
}

// start restarts the operator without any memory.
func (op *operator) start() {
	op.stop()
	op.past, op.wait, op.cache = fingerprint(0).with(op.name), 0, nil
	op.r = op.reconciler()

	op.task = newTask(func(park func(string)) {
		op.park = park
		for {
			op.pass()
			op.cache = nil
			park(atIdle)
		}
	})
}

// stop kills the operator at its current parking place.
func (op *operator) stop() {
	if op.task != nil {
		op.task.stop()
	}
}

func (op *operator) idle() bool { return op.task.at == "" || op.task.at == atIdle }

func (op *operator) pass() {
	op.wrote = false
	ctx := ctrl.LoggerInto(context.Background(), logr.Discard())
	res, err := op.r.Reconcile(ctx, ctrl.Request{NamespacedName: key})

	switch {
	case err != nil:
		op.wait = time.Second
	case op.wrote:
		// Its own write triggers the next reconcile. A shorter wait would only cost more rounds.
		op.wait = time.Second
	case res.RequeueAfter == 0 || res.RequeueAfter > 30*time.Second:
		op.wait = 30 * time.Second
	default:
		op.wait = res.RequeueAfter
	}
}

// learn adds a response and the current time to the operator's history.
func (op *operator) learn(answer ...any) {
	op.past = op.past.with(op.task.at, op.d.clock.Now().UnixNano(), answer)
}

func (op *operator) reconciler() *proxy.Reconciler {
	c, p := &parkingClient{op.d.api, op}, &parkingProvider{op.d.cloud.Provider(entry, owner, op.d.window()), op}
	return op.d.wire(p, noHealth{}, wiring.Environment{
		Client: c, Live: liveReader{op.d.api, op}, CloudInit: c, Auth: c,
		// There is no jitter, because waits must not depend on how many random numbers have been drawn.
		Random: func() float64 { return 0.5 },
	})
}
