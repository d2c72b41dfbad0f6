package operator

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// checkConverged returns an error unless every Proxy has settled and has one process and one state
// file, and no other process or state file exists.
func (w *world) checkConverged() error {
	var list v1alpha1.ProxyList
	if err := w.c.List(w.Context(), &list, client.InNamespace(w.ns)); err != nil {
		return err
	}

	for _, p := range list.Items {
		c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
		if !p.DeletionTimestamp.IsZero() || c == nil || c.Reason != v1alpha1.ReasonCreated || c.ObservedGeneration != p.Generation {
			return fmt.Errorf("%s is not settled: %+v", p.Name, c)
		}
		if v := p.Annotations[v1alpha1.AnnotationReplace]; v != p.Status.Replaced {
			return fmt.Errorf("%s was asked to be replaced (%q), answered is %q", p.Name, v, p.Status.Replaced)
		}
		if _, err := os.Stat(filepath.Join(w.dir, provider.NameFromUID(string(p.UID))+".json")); err != nil {
			return err
		}
	}

	files, err := filepath.Glob(filepath.Join(w.dir, "*.json"))
	if err != nil {
		return err
	}
	if got := w.processes(); len(got) != len(list.Items) || len(files) != len(list.Items) {
		return fmt.Errorf("%d Proxies, %d processes, %d records", len(list.Items), len(got), len(files))
	}
	return nil
}

// TestKilledAtAnyInstantItConverges kills the real operator with SIGKILL at random instants while
// Proxies are created, replaced and deleted. Set KILL_SEED to repeat a run.
//
//nolint:paralleltest // the instants are chosen for an operator that starts within a second
func TestKilledAtAnyInstantItConverges(t *testing.T) {
	seed := uint64(time.Now().UnixNano())
	if text := os.Getenv("KILL_SEED"); text != "" {
		n, err := strconv.ParseUint(text, 10, 64)
		fatal(t, err)
		seed = n
	}
	t.Logf("KILL_SEED=%d", seed)
	random := rand.New(rand.NewPCG(seed, 0))

	f := newWorld(t)
	f.publish(providersOf(f.local(84, 8)))

	for i := range 8 {
		p := f.start()
		switch i % 4 {
		case 0:
			f.add(fmt.Sprintf("kill-%d-a", i), f.localProxy())
			f.add(fmt.Sprintf("kill-%d-b", i), f.localProxy())
		case 1, 3:
			f.annotate(fmt.Sprintf("kill-%d-a", i/4*4), v1alpha1.AnnotationReplace, strconv.Itoa(i))
		case 2:
			f.remove(fmt.Sprintf("kill-%d-b", i/4*4))
		}

		// The operator takes about a second to start, and its first reconcile a few milliseconds more.
		select {
		case <-time.After(time.Duration(1000+random.IntN(600)) * time.Millisecond):
		case err := <-p.ended:
			t.Fatalf("the operator ended by itself: %v", err)
		}
		p.kill(t)
	}

	last := f.start()
	eventually.Within(90*time.Second).Succeeds(t, "convergence", f.checkConverged)

	f.remove("kill-0-a", "kill-4-a")
	eventually.Within(time.Minute).Succeeds(t, "convergence", f.checkConverged)
	if n := len(f.processes()); n != 0 {
		t.Fatalf("%d processes are left", n)
	}
	fatal(t, last.stop(t))
}
