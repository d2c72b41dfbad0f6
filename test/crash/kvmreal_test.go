//go:build e2e

package crash

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

// TestMatrixOnARealLibvirt kills the operator around calls to the two hosts of `hack/hypervisor
// -hosts 2`, which it reaches by SSH. The domains are real, but have nothing to boot. Each takes
// half a second, so the test runs a sample of the matrix, which CRASH_SEED selects.
// CRASH_REAL=whole runs all of it, which takes hours. Each flow is a subtest that -run can select.
func TestMatrixOnARealLibvirt(t *testing.T) {
	if os.Getenv("E2E_KVM_ADDRESS_2") == "" {
		t.Skip("run it with: go run ./hack/hypervisor -hosts 2 -- go test -tags e2e ./test/crash -run OnARealLibvirt")
	}
	r := &realMatrix{hosts: map[string]*realHost{hostA: newRealHost(t, ""), hostB: newRealHost(t, "_2")}, seed: crashSeed(t), runsByEffect: map[string]int{}}
	r.on = onHosts("libvirt", func(host string) *daemon { return &daemon{hypervisor: r.hosts[host], real: true} })

	switch whole := os.Getenv("CRASH_REAL"); whole {
	case "whole":
		for _, vis := range r.on.visible {
			for _, f := range flows() {
				t.Run(fmt.Sprintf("%s/%s", vis.name, f.name), func(t *testing.T) { r.around(t, f.name, vis, 1) })
			}
		}
		if !t.Failed() {
			fmt.Printf("proved: the operator killed around every effect of %d of %d flows on a real libvirt, %d times: %v\n",
				r.flows, len(r.on.visible)*len(flows()), r.runs, r.runsByEffect)
		}
	case "":
		const sample = 3
		r.n = int(r.seed % sample)
		for _, f := range []string{"create", "zone edit during delete", "delete during create"} {
			t.Run(f, func(t *testing.T) { r.around(t, f, r.on.visible[1], sample) })
		}

		for _, m := range mutating {
			if r.runsByEffect[m.name] == 0 {
				t.Errorf("no death around %q", m.name)
			}
		}
		if !t.Failed() {
			fmt.Printf("proved: the operator killed around calls to a real libvirt, %d times: always one domain, and none afterwards\n", r.runs)
		}
	default:
		t.Fatalf("CRASH_REAL=%q: neither whole nor empty", whole)
	}
}

// realMatrix is the matrix on real hosts.
type realMatrix struct {
	hosts        map[string]*realHost
	on           backendKind
	seed         uint64
	flows        int            // the flows that were run, once for each visibility
	n            int            // the pairs of effect and moment that were seen
	runs         int            // the pairs that were run
	runsByEffect map[string]int // the runs by the name of the effect
}

// run runs the flow f and returns its effects.
func (r *realMatrix) run(f string, vis visibility, arrange func(*world)) ([]string, error) {
	for _, h := range r.hosts {
		h.sweep()
	}

	w := newWorld(r.on, vis, r.seed)
	defer w.close()
	arrange(w)
	if err := w.runFlow(flowNamed(f)); err != nil {
		return nil, fmt.Errorf("%w\neffects: %q\n%s", err, w.effects, strings.Join(w.backend.history(), "\n"))
	}

	for _, h := range r.hosts {
		h.changed() // The final check asks libvirt, and not the cache.
	}
	return w.effects, w.empty()
}

// around is like the function around, but runs only one in sample cases.
func (r *realMatrix) around(t *testing.T, f string, vis visibility, sample int) {
	effects, err := r.run(f, vis, func(*world) {})
	if err != nil {
		t.Fatalf("without a death: %v", err)
	}
	r.flows++

	for i, name := range effects {
		for _, m := range momentsAround(name, vis, sample) {
			if r.n++; r.n%sample != 0 {
				continue
			}
			if _, err := r.run(f, vis, func(w *world) { w.killAt, w.when = i, m }); err != nil {
				t.Errorf("death at effect %d (%s), %s (seed %d): %v", i, name, m, r.seed, err)
			}
			r.runsByEffect[name]++
			r.runs++
		}
	}
}

// momentsAround returns the moments around an effect that are worth testing. The delay of late
// calls matters only if the sender dies while a call is in flight, so the whole matrix tests all
// other moments only with the first visibility. A sample is meant to test libvirt, and leaves out
// writes to the API server.
func momentsAround(effect string, vis visibility, sample int) []moment {
	write, repeated := strings.HasPrefix(effect, "write"), sample == 1 && vis.late > 0
	switch {
	case write && (sample > 1 || repeated):
		return nil
	case write:
		return []moment{before, unanswered, answered}
	case repeated:
		return []moment{unanswered, overtaken}
	}
	return []moment{before, unanswered, answered, overtaken}
}
