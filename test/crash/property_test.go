package crash

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"pgregory.net/rapid"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// staleClient serves an old copy of the Proxy while it is frozen.
type staleClient struct {
	client.Client
	frozen *v1alpha1.Proxy
}

func (c *staleClient) Get(ctx context.Context, k client.ObjectKey, obj client.Object, opts ...client.GetOption) error {
	if p, ok := obj.(*v1alpha1.Proxy); ok && c.frozen != nil {
		c.frozen.DeepCopyInto(p)
		return nil
	}
	return c.Client.Get(ctx, k, obj, opts...)
}

// TestAnything applies random actions and faults to one Proxy. After each step, it checks that
// there are never two instances at once, and that the finalizer is not removed while anything is
// left. Once the faults end, the operator must converge.
//
// rapid prints the seed of a failure and shrinks it. To repeat a failure:
// go test ./test/crash -run TestAnything -rapid.seed=…
func TestAnything(t *testing.T) {
	t.Parallel()
	rapid.Check(t, func(t *rapid.T) {
		kind := rapid.SampledFrom([]providertest.Kind{providertest.KindGCP, providertest.KindEC2, providertest.KindName}).Draw(t, "kind")
		vis := rapid.SampledFrom([]visibility{
			{name: "at once"}, {name: "after 20 s", delay: 20 * time.Second}, {name: "at once, lists lag", lag: 40 * time.Second},
		}).Draw(t, "visibility")
		runRandomActions(t, onMemory(kind), vis)
	})
}

// runRandomActions applies random actions to a world on the given backend.
func runRandomActions(t *rapid.T, on backendKind, vis visibility) {
	w := newWorld(on, vis, 7)
	defer w.close()

	a := &randomActions{w: w, t: t}
	w.backend.OnCall(func(op string, _ provider.Ref) (f providertest.Fault) {
		f, a.fault = a.fault, providertest.Fault{}
		if f == (providertest.Fault{}) && (op == providertest.OpCreate || op == providertest.OpDelete) {
			f, a.change = a.change, providertest.Fault{}
		}
		return f
	})

	w.create()
	t.Repeat(map[string]func(*rapid.T){
		"pass":   func(*rapid.T) { a.pass() },
		"pass 2": func(*rapid.T) { a.pass() },
		// Without some undisturbed reconciles, hardly any run would reach Ready.
		"calm": func(t *rapid.T) {
			for range rapid.IntRange(1, 20).Draw(t, "passes") {
				w.pass()
				a.check()
			}
		},
		"time":    func(t *rapid.T) { w.clock.Step(time.Duration(rapid.IntRange(1, 200).Draw(t, "seconds")) * time.Second) },
		"port":    func(t *rapid.T) { toPort(int32(rapid.IntRange(1, 2).Draw(t, "port")))(w) },
		"zone":    func(t *rapid.T) { toZone(rapid.SampledFrom([]string{"zone-a", "zone-b"}).Draw(t, "zone"))(w) },
		"ask":     func(t *rapid.T) { ask(fmt.Sprint(rapid.IntRange(1, 3).Draw(t, "value")))(w) },
		"delete":  func(*rapid.T) { w.delete() },
		"anew":    func(*rapid.T) { a.recreate() },
		"restart": func(*rapid.T) { a.restart() },
		"kill":    func(t *rapid.T) { a.kill(t) },
		"freeze":  func(*rapid.T) { a.stale().frozen = w.get() },
		"thaw":    func(*rapid.T) { a.stale().frozen = nil },
		"engine":  func(*rapid.T) { w.health.follow(w.get()) }, // the health engine may lag behind
		"probe":   func(*rapid.T) { w.probe(w.get()) },
		"foreign": func(t *rapid.T) { w.interfere = rapid.SampledFrom([]moment{before, answered}).Draw(t, "moment") },
		"error":   func(t *rapid.T) { a.fault.Err = errors.Join(errors.New("fault"), a.class(t)) },
		"lost":    func(t *rapid.T) { a.change = providertest.Fault{Err: errors.New("lost"), Applied: true} },
		"late":    func(t *rapid.T) { a.change = providertest.Fault{ArriveAfter: a.late(t)} },
		"fails": func(t *rapid.T) {
			a.change = providertest.Fault{FailLate: a.class(t), LeaveParts: rapid.Bool().Draw(t, "parts")}
		},
		"parts":    func(*rapid.T) { a.change = providertest.Fault{LeaveParts: true} },
		"instance": func(t *rapid.T) { a.changeInstances(t) },
		"moves":    func(*rapid.T) { a.move() },
		"unread": func(t *rapid.T) {
			w.backend.unread(rapid.SampledFrom([]string{"zone-a", "zone-b"}).Draw(t, "zone"), rapid.Bool().Draw(t, "unread"))
		},
		"": func(*rapid.T) { a.check() },
	})

	a.endFaults()
}

// randomActions has the actions that rapid applies to a world.
type randomActions struct {
	w      *world
	t      *rapid.T
	fault  providertest.Fault // the fault for the next call
	change providertest.Fault // the fault for the next mutating call
	uids   int
}

// stale returns the client between the operator and the API server, which can be frozen.
func (a *randomActions) stale() *staleClient {
	if c, ok := a.w.r.Client.(*staleClient); ok {
		return c
	}
	c := &staleClient{Client: a.w.r.Client}
	a.w.r.Client = c
	return c
}

func (a *randomActions) pass() {
	_, dead := a.w.reconcile()
	if dead {
		a.restart()
	}
	a.w.clock.Step(100 * time.Millisecond)
}

func (a *randomActions) restart() {
	a.w.restart()
	a.w.killAt = -1
}

func (a *randomActions) kill(t *rapid.T) {
	a.w.killAt = len(a.w.effects)
	a.w.when = rapid.SampledFrom([]moment{before, answered}).Draw(t, "moment")
}

func (a *randomActions) class(t *rapid.T) error {
	return rapid.SampledFrom([]error{provider.ErrTransient, provider.ErrPermanent, provider.ErrQuotaExceeded, provider.ErrDenied}).Draw(t, "class")
}

// late draws the delay of a late call. The call never arrives after its deadline, which also
// applies to the operator's own call.
func (a *randomActions) late(t *rapid.T) time.Duration {
	return time.Duration(rapid.IntRange(1, int(callTimeout/time.Second)-1).Draw(t, "late")) * time.Second
}

// changeInstances changes the state of each instance without the operator's involvement.
func (a *randomActions) changeInstances(t *rapid.T) {
	for _, i := range a.w.backend.Instances() {
		switch rapid.IntRange(0, 5).Draw(t, "what") {
		case 0:
			a.w.backend.Stop(i.ID, "")
		case 1:
			a.w.backend.Terminate(i.ID)
		case 2:
			a.w.backend.Vanish(i.ID)
		case 3:
			a.w.backend.Confuse(i.ID)
		case 4:
			a.w.backend.Start(i.ID)
		case 5:
			a.w.backend.LoseMain(i.ID)
		}
	}
}

// move gives every instance another address, as a restart at the backend does.
func (a *randomActions) move() {
	for _, i := range a.w.backend.Instances() {
		a.w.backend.Start(i.ID)
	}
}

// recreate creates the Proxy again with the same name and another UID, if it is gone.
func (a *randomActions) recreate() {
	if a.w.get() == nil {
		a.uids++
		a.w.createAs(types.UID(fmt.Sprintf("6f1c3d1e-0000-4000-8000-%012d", a.uids+1)))
	}
}

func (a *randomActions) check() {
	a.w.checkInvariants()
	if a.w.maxVisible > 1 {
		a.t.Fatalf("%d instances at one time: %v", a.w.maxVisible, a.w.backend.Instances())
	}
	if err := errors.Join(a.w.released, a.w.falseClaim); err != nil {
		a.t.Fatal(err)
	}
}

// endFaults ends all faults. It then checks that the Proxy converges, and that its deletion leaves
// nothing behind.
func (a *randomActions) endFaults() {
	w := a.w
	a.fault, a.change, w.killAt, w.interfere, a.stale().frozen = providertest.Fault{}, providertest.Fault{}, -1, never, nil
	for _, zone := range []string{"zone-a", "zone-b"} {
		w.backend.unread(zone, false)
	}
	a.move() // This also ends any unknown state of an instance.

	deleting := w.get() != nil && !w.get().DeletionTimestamp.IsZero()
	settle := func(what string, done func() bool) {
		for range 3000 {
			if done() {
				return
			}
			w.pass()
			a.check()
		}
		a.t.Fatalf("%s: not within 3000 passes; instances %v; object %+v", what, w.backend.Instances(), w.get())
	}

	if w.get() != nil && !deleting {
		settle("alive", func() bool { return w.converged() == nil })
		w.delete()
	}
	settle("deleted", func() bool { return w.get() == nil })

	w.clock.Step(time.Hour)
	for range 2 {
		w.poll()
		w.clock.Step(time.Hour)
	}
	if err := w.empty(); err != nil {
		a.t.Fatal(err)
	}
}
