package crash

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/api/meta"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// maxPasses limits the reconciles in a run. A normal run takes well under a hundred.
const maxPasses = 600

func (w *world) ctx() context.Context { return ctrl.LoggerInto(context.Background(), logr.Discard()) }

func instanceName(p *v1alpha1.Proxy) string { return provider.NameFromUID(string(p.UID)) }

// runFlow runs f to its end, and returns the violations that it found.
func (w *world) runFlow(f flow) error {
	w.create()
	w.remaining = f.steps
	for n := 0; n < maxPasses && !w.flowDone(); n++ {
		w.advance()
	}

	if len(w.remaining) > 0 {
		return fmt.Errorf("the story did not get on, %d steps are left: %w", len(w.remaining), w.converged())
	}
	if p := w.get(); p != nil {
		return fmt.Errorf("the Proxy was not released: %+v", p.Status)
	}

	for range 20 { // Check that nothing appears late.
		w.clock.Step(provisioningWindow)
		if len(w.backend.others()) > 0 {
			w.poll()
		}
		w.checkInvariants()
	}

	errs := []error{w.empty(), w.removed}
	if !f.restored {
		errs = append(errs, w.released, w.falseClaim)
		if w.maxVisible > 1 {
			errs = append(errs, fmt.Errorf("%d instances were there at one time", w.maxVisible))
		}
	}
	return errors.Join(errs...)
}

// flowDone reports whether all steps have been taken and the Proxy is gone.
func (w *world) flowDone() bool { return len(w.remaining) == 0 && w.get() == nil }

// advance takes the next step of the flow if its condition holds, and then runs one reconcile.
func (w *world) advance() {
	if len(w.remaining) > 0 && w.remaining[0].when(w) && (w.when != overtaken || w.backend.InFlight() == 0) {
		w.checkWantedInstance(true)
		do := w.remaining[0].do
		w.remaining = w.remaining[1:]
		do(w)
	}
	w.pass()
	w.checkWantedInstance(false)
}

const provisioningWindow = callTimeout + 90*1e9 + skew

// empty returns an error if anything is left at the backend.
func (w *world) empty() error {
	left, others := w.backend.Instances(), w.backend.others()
	if len(left) == 0 && len(others) == 0 {
		return nil
	}
	return fmt.Errorf("left behind: %v %v", left, others)
}

// converged returns an error unless the Proxy exists, is provisioned, and has exactly the one
// instance that its status names.
func (w *world) converged() error {
	p := w.get()
	if p == nil {
		return errors.New("the Proxy is gone")
	}

	left := w.backend.Instances()
	if len(left) != 1 {
		return fmt.Errorf("%d instances for a living Proxy: %v; status %+v", len(left), left, p.Status)
	}

	rec := p.Status.Instance
	if rec == nil || left[0].ID != p.Status.ProviderID || left[0].Marks.Attempt != rec.Attempt {
		return fmt.Errorf("the record %q %+v is not the instance %v", p.Status.ProviderID, rec, left[0])
	}

	c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
	if c == nil || c.Reason != v1alpha1.ReasonCreated {
		return fmt.Errorf("the condition is %+v", c)
	}
	return nil
}

// sampled reports whether only a sample of the cases runs, which CRASH_SEED selects. make test-crash
// runs every case.
func sampled() bool { return os.Getenv("CRASH_CASES") != "all" }

// TestMatrix kills the operator around every effect of every flow. CRASH_SEED changes the jitter.
func TestMatrix(t *testing.T) {
	var on []backendKind
	for _, kind := range providertest.Kinds() {
		on = append(on, onMemory(kind))
	}
	if sampled() {
		on = on[:1]
	}
	matrix(t, on...)
}

// matrix runs the flows on the backends. It returns how often each effect was a crash point, and
// whether all cases were run.
func matrix(t *testing.T, on ...backendKind) (points map[string]int, whole bool) {
	t.Helper()
	seed, visible, flowsRun := crashSeed(t), 0, 0
	var mu sync.Mutex
	points = map[string]int{}
	runs, total := 0, 0

	t.Run("flows", func(t *testing.T) {
		for _, g := range on {
			if sampled() {
				g.visible = g.visible[:1]
			}
			visible += len(g.visible)
			for i, f := range flows() {
				if sampled() && (uint64(i)+seed)%5 > 0 {
					continue
				}
				for _, vis := range g.visible {
					t.Run(fmt.Sprintf("%s/%s/%s", f.name, g.name, vis.name), func(t *testing.T) {
						t.Parallel()
						effects, n := around(t, f, g, vis, seed)
						mu.Lock()
						defer mu.Unlock()
						for _, name := range effects {
							points[name]++
						}
						runs, total, flowsRun = runs+n, total+len(effects), flowsRun+1
					})
				}
			}
		}
	})

	t.Logf("points %d, flows %d, kinds %d, visibilities %d, runs %d, %v", total, len(flows()), len(on), visible/len(on), runs, points)
	if runs < 3*total {
		t.Errorf("%d runs for %d points", runs, total)
	}
	return points, flowsRun == visible*len(flows()) && !sampled()
}

// around runs f once normally, and then with a crash around each of its effects.
func around(t *testing.T, f flow, on backendKind, vis visibility, seed uint64) (effects []string, runs int) {
	t.Helper()
	normal := newWorld(on, vis, seed)
	defer normal.close()
	if err := normal.runFlow(f); err != nil {
		t.Fatalf("without a death: %v\neffects: %q", err, normal.effects)
	}
	if len(normal.effects) < f.least {
		t.Fatalf("%d effects, at least %d belong to this flow: %q", len(normal.effects), f.least, normal.effects)
	}

	for i := range normal.effects {
		moments := []moment{before, unanswered, answered}
		if !strings.HasPrefix(normal.effects[i], "write") { // the API server responds at once
			moments = append(moments, overtaken)
		}
		for _, m := range moments {
			w := newWorld(on, vis, seed)
			w.killAt, w.when = i, m
			// Flows keep state in their steps, so each run gets a new copy.
			err := w.runFlow(flowNamed(f.name))
			w.close()
			if err != nil {
				t.Errorf("death at effect %d (%s), %s (seed %d): %v\neffects: %q\n%s", i, normal.effects[i], m, seed, err, w.effects, strings.Join(w.backend.history(), "\n"))
				return normal.effects, runs
			}
			runs++
		}
	}
	return normal.effects, runs
}

func flowNamed(name string) flow {
	for _, f := range flows() {
		if f.name == name {
			return f
		}
	}
	panic("no flow " + name)
}
