package crash

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/events"
	clocktesting "k8s.io/utils/clock/testing"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/proxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	wiring "github.com/egress-proxies/egress-proxies-operator/internal/operator"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/wrongclock"
)

const (
	callTimeout = 30 * time.Second
	skew        = 5 * time.Second
	bootDelay   = 2 * time.Second
	entry       = "cloud"
)

var key = types.NamespacedName{Namespace: "default", Name: "a"}

// visibility says when and how the backend's changes take effect.
type visibility struct {
	name  string
	delay time.Duration
	// late is the delay with which a call arrives after its sender has died. Zero means 10 s.
	late time.Duration
	// lag is how far the backend's lists are out of date.
	lag time.Duration
	// fail and failDelete make the first creation and the first deletion, respectively, fail after
	// the backend has accepted them.
	fail, failDelete bool
	leaveParts       bool
	// forget makes the backend forget creations as soon as they have ended. rule makes the operator
	// manage a firewall rule.
	forget, rule bool
	// bySteps means that a creation takes several calls, so an instance may exist long before it is
	// complete.
	bySteps bool
	// chance applies a fault to one random call among those that make up a creation or deletion.
	chance bool
	// clockJump is how far the operator's clock jumps forward when it is killed.
	clockJump time.Duration
}

func visibilities() []visibility {
	return []visibility{
		{name: "at once"},
		{name: "after 90 s", delay: 90 * time.Second},
		{name: "failing late", fail: true},
		{name: "failing late with parts left", fail: true, leaveParts: true},
	}
}

// moment is the point, relative to an effect, at which the operator dies.
type moment int

const (
	never moment = iota
	before
	// unanswered means that the request was sent. It takes effect late, and no operator sees its
	// response.
	unanswered
	answered
	// overtaken is like unanswered, but the flow continues only once the request has taken effect,
	// so that the next operator is running by then.
	overtaken
)

func (m moment) String() string {
	return [...]string{"never", "before", "sent, no answer", "after its answer", "sent, no answer, and overtaken"}[m]
}

// died is the value with which a killed operator panics.
type died struct{}

// world is one Proxy, one backend and one operator that can be killed.
type world struct {
	api   client.Client
	clock *clocktesting.FakeClock
	// ahead is how far the running operator's clock is ahead of clock, which the backend uses.
	ahead   time.Duration
	backend backend
	vis     visibility
	random  *rand.Rand
	r       *proxy.Reconciler
	p       provider.Provider // the running operator's provider
	health  *prober
	secrets *secrets

	effects []string
	killAt  int // the index of the effect, or -1 for none
	when    moment
	dying   bool // the response to the current call will be lost
	failed  bool // the late failure has happened

	// preexisting holds the instances that existed at the flow's last step. wanted is the instance
	// that must not be removed, or "" if there is none. removed is set if it was removed anyway.
	preexisting map[string]bool
	wanted      string
	removed     error
	// maxVisible is the largest number of instances that were visible at once.
	maxVisible int
	released   error  // set if the finalizer was removed while an instance existed
	version    string // the object's resourceVersion after the last reconcile
	// proved maps each subject to the instance that last passed a probe for it. falseClaim is the
	// first false statement that was seen, such as an unjustified Ready condition. On KVM, it also
	// records volumes without a domain, and a call that has changed another attempt.
	proved     map[fleet.Subject]string
	falseClaim error
	// depose names the effect during which another operator takes over, or is "" for none.
	depose string
	// remaining holds the steps of the flow that have not been taken yet.
	remaining []flowStep
	// interfere makes another client write to the object right before or after the operator's next
	// write.
	interfere moment
}

func newWorld(on backendKind, vis visibility, seed uint64) *world {
	clk := clocktesting.NewFakeClock(time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC))
	w := &world{
		api:   newAPI(),
		clock: clk, vis: vis, killAt: -1, random: rand.New(rand.NewPCG(seed, seed)),
		health: &prober{}, secrets: &secrets{held: map[string]*corev1.Secret{}}, proved: map[fleet.Subject]string{}, preexisting: map[string]bool{},
	}

	w.backend = on.build(w)
	w.backend.OnCall(w.fault)
	w.restart()
	return w
}

func (w *world) close() { w.backend.close() }

func (w *world) operatorClock() wrongclock.Clock {
	return wrongclock.Clock{WithTicker: w.clock, Ahead: w.ahead}
}

func (w *world) window() provider.Window {
	return provider.Window{Clock: w.operatorClock(), CallTimeout: callTimeout, Visibility: w.vis.delay, Skew: skew}
}

// fault injects the visibility's late failure, and delays calls whose sender has died.
func (w *world) fault(op string, _ provider.Ref) (f providertest.Fault) {
	if (op == providertest.OpCreate && w.vis.fail || op == providertest.OpDelete && w.vis.failDelete) && !w.failed {
		w.failed = true
		f.FailLate, f.LeaveParts = errors.New("internal error"), w.vis.leaveParts
	}
	if (op == providertest.OpCreate || op == providertest.OpDelete) && w.dyingUnanswered() {
		f.ArriveAfter = cmp.Or(w.vis.late, 10*time.Second)
	}
	return f
}

// dyingUnanswered reports whether the current effect is the one whose response is lost.
func (w *world) dyingUnanswered() bool { return w.dying }

// effect runs do as one effect of the operator, and kills the operator if killAt selects this effect.
func (w *world) effect(name string, do func() error) error {
	w.effects = append(w.effects, name)
	mine := len(w.effects)-1 == w.killAt
	if mine && w.when == before {
		panic(died{})
	}

	if w.depose == name {
		w.depose = ""
		w.takeOver()
		// The deposed operator's context has ended, so it never sees the response.
		_ = do()
		return context.Canceled
	}

	w.dying = mine && (w.when == unanswered || w.when == overtaken)
	err := do()
	w.dying = false

	if mine && w.when != never {
		panic(died{})
	}
	return err
}

// restart replaces the operator with one that knows only the persisted state.
func (w *world) restart() {
	c := &killableClient{Client: w.api, w: w}
	p := w.backend.provider(w)
	w.p = p
	w.r = w.wire(p, w.health, wiring.Environment{Client: c, Live: c, CloudInit: w.secrets, Auth: c, Random: w.random.Float64})
}

var options = sync.OnceValues(func() (*wiring.Options, error) { return wiring.ParseFlags("--max-replacing=100%") })

// wire returns the operator's reconciler for env and p. The suite runs one reconcile at a time, so
// stubs replace the components that would run beside the reconciler.
func (w *world) wire(p provider.Provider, health proxy.Health, env wiring.Environment) *proxy.Reconciler {
	o, err := options()
	if err != nil {
		panic(err)
	}

	env.Providers = lookup{registry.Handle{Name: entry, Revision: "1", Provider: instrument.WithMetrics(p, entry, w.clock, noMetrics{})}}
	env.Store, env.Owner, env.Clock, env.Events = fleet.NewStore(), owner, w.operatorClock(), &events.FakeRecorder{}

	core, err := wiring.NewCore(o, env)
	if err != nil {
		panic(err)
	}
	r := core.Reconciler
	r.Health, r.Observations, r.Fleet, r.Leases = health, observer{w, p}, noFleet{}, noLeases{}
	return r
}

// takeOver lets another operator take over during a call of the current one. The new operator works
// for two thirds of the call timeout, so the old call is still within its deadline.
func (w *world) takeOver() {
	w.restart()
	for end := w.clock.Now().Add(callTimeout * 2 / 3); w.clock.Now().Before(end); {
		w.pass()
	}
}

// pass runs one reconcile, and advances the clock to the next one. A killed operator is restarted
// two seconds later.
func (w *world) pass() {
	rv := w.version
	res, dead := w.reconcile()
	now := w.get()
	w.checkInvariantsOf(now)
	w.probe(now)

	wait := res.RequeueAfter
	w.version = ""
	if now != nil {
		w.version = now.ResourceVersion
	}

	switch {
	case dead:
		w.ahead += w.vis.clockJump
		w.restart()
		wait = 2 * time.Second
	case now != nil && w.version != rv:
		wait = 50 * time.Millisecond // its own write triggers the next reconcile
	case wait == 0 || wait > 30*time.Second:
		wait = 30 * time.Second
	}

	w.clock.Step(wait)
	w.checkInvariantsOf(now)
}

func (w *world) reconcile() (res ctrl.Result, dead bool) {
	dead = dies(func() {
		var err error
		if res, err = w.r.Reconcile(w.ctx(), ctrl.Request{NamespacedName: key}); err != nil {
			res.RequeueAfter = time.Second
		}
	})
	return res, dead
}

// poll lists the instances, as the observer does periodically even if there is no Proxy.
func (w *world) poll() {
	if dies(func() { _, _ = w.p.ListByTag(w.ctx()) }) {
		w.ahead += w.vis.clockJump
		w.restart()
	}
}

// dies runs do, and reports whether the operator was killed in it.
func dies(do func()) (dead bool) {
	defer func() {
		if r := recover(); r != nil {
			if _, ok := r.(died); !ok {
				panic(r)
			}
			dead = true
		}
	}()
	do()
	return false
}

// checkInvariants records any violation of the invariants in the current state.
func (w *world) checkInvariants() { w.checkInvariantsOf(w.get()) }

// checkInvariantsOf is checkInvariants for a Proxy that has already been read.
func (w *world) checkInvariantsOf(p *v1alpha1.Proxy) {
	visible := 0
	for _, i := range w.backend.Instances() {
		if !i.Pending {
			visible++
		}
	}
	w.maxVisible = max(w.maxVisible, visible)

	if left := w.backend.Instances(); p == nil && len(left) > 0 && w.released == nil {
		w.released = fmt.Errorf("the finalizer was released while there was %v", left)
	}
	if err := w.checkReady(p); err != nil && w.falseClaim == nil {
		w.falseClaim = err
	}
}

func (w *world) get() *v1alpha1.Proxy {
	p := &v1alpha1.Proxy{}
	err := w.api.Get(context.Background(), key, p)
	if client.IgnoreNotFound(err) != nil {
		panic(err)
	}
	if err != nil {
		return nil
	}
	return p
}

func (w *world) create() { w.createAs("6f1c3d1e-0000-4000-8000-000000000001") }

func (w *world) createAs(uid types.UID) {
	w.must(w.api.Create(context.Background(), &v1alpha1.Proxy{
		Namespace: key.Namespace, Name: key.Name, UID: uid, Generation: 1,
		Spec: v1alpha1.ProxySpec{Mode: v1alpha1.ModeManaged, Provider: entry, Placement: w.backend.placement("")},
	}))
}

func (w *world) edit(change func(*v1alpha1.Proxy)) {
	p := w.get()
	if p == nil {
		return
	}

	change(p)
	p.Generation++
	w.must(w.api.Update(context.Background(), p))
}

func (w *world) delete() {
	if p := w.get(); p != nil {
		w.must(w.api.Delete(context.Background(), p))
	}
}

func (w *world) must(err error) {
	if err != nil {
		panic(err)
	}
}
