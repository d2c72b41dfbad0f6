package kvm_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/digitalocean/go-libvirt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/libvirttest"
)

// creation lists the mutating libvirt calls of a Create, in order.
var creation = []string{
	"DomainDefineXMLFlags", "StorageVolCreateXML", "StorageVolCreateXML",
	"StorageVolUpload", "DomainCreateWithFlags",
}

func TestTheStepsOfACreation(t *testing.T) {
	w := newT(t)
	p := w.provider()
	req := w.request()
	ref := w.ref(req, 1)
	calls := w.since(func() { must(w.t, p.Create(t.Context(), req, ref)) })
	if got := changes(calls); !slices.Equal(got, creation) {
		t.Errorf("changes %v, want %v", got, creation)
	}
	if !slices.Contains(calls, "DomainAgentSetResponseTimeout") {
		t.Error("the guest's agent may hold up the daemon")
	}

	w.whole(t, "a creation", req, ref)
	// Once the domain is running or has run, a repeated Create changes nothing.
	for _, state := range []struct {
		state  libvirt.DomainState
		reason libvirt.DomainShutoffReason
	}{
		{libvirt.DomainRunning, 1},
		{libvirt.DomainPaused, 1},
		{libvirt.DomainShutoff, libvirt.DomainShutoffShutdown},
		{libvirt.DomainShutoff, libvirt.DomainShutoffFailed},
		{libvirt.DomainCrashed, 0},
	} {
		w.daemons[hostA].Set(req.Name, state.state, int32(state.reason))
		calls := w.since(func() { must(w.t, p.Create(t.Context(), req, ref)) })
		if got := changes(calls); len(got) > 0 {
			t.Errorf("in state %v: %v", state, got)
		}
	}
}

// whole checks that host A has exactly one running instance with its disk and seed, and that
// nothing was deleted while creating it.
func (w *world) whole(t *testing.T, when string, req provider.CreateRequest, ref provider.Ref) {
	t.Helper()
	d := w.daemons[hostA]
	all := d.Domains()
	if len(all) != 1 || all[0].Name != req.Name || all[0].UUID != kvm.DomainUUID(owner, req.UID, ref.Attempt) ||
		all[0].State != libvirt.DomainRunning {
		t.Errorf("%s: domains %+v", when, all)
		return
	}

	disk, seed := kvm.VolumesOf(owner, hostA, req.UID, ref.Attempt)
	if left := w.instances(); !slices.Equal(left, []string{disk, seed}) {
		t.Errorf("%s: volumes %q", when, left)
		return
	}
	if s, _ := d.Shape(disk); s.Capacity != 4<<30 || s.Format != "qcow2" ||
		!strings.HasPrefix(s.Backing, libvirttest.PoolFolder+"/epx-base-"+sum(image)) ||
		!strings.HasSuffix(s.Backing, "|raw") {
		t.Errorf("%s: disk %+v", when, s)
	}

	s, _ := d.Shape(seed)
	content, _ := d.Volume(seed)
	if s.Capacity != uint64(len(content)) || s.Format != "raw" || s.Backing != "" ||
		!strings.Contains(string(content), req.CloudInit) {
		t.Errorf("%s: seed %+v with %d bytes", when, s, len(content))
	}

	for _, call := range w.wires[hostA].Seen() {
		if slices.Contains([]string{"DomainDestroyFlags", "DomainUndefineFlags", "StorageVolDelete"}, call) {
			t.Errorf("%s: it has made the call %s", when, call)
		}
	}
}

// die simulates an operator crash at the n-th libvirt call from now: that call and all later calls
// fail until revive is called. If after is true, the n-th call takes effect before it fails.
func die(wire *libvirttest.Wire, n int, after bool) (revive func()) {
	var mu sync.Mutex
	return wire.Add(libvirttest.All, func(_ string, do func() error) error {
		mu.Lock()
		n--
		left := n
		mu.Unlock()
		if left > 0 {
			return do()
		}

		if left == 0 && after {
			if err := do(); err != nil {
				return err
			}
		}
		return errLost
	})
}

// At whichever libvirt call the operator crashes during Create, the next process completes the instance.
func TestACreationThatIsInterrupted(t *testing.T) {
	w := newT(t)
	first := w.provider()
	req := w.request()
	steps := len(w.since(func() { must(w.t, first.Create(t.Context(), req, w.ref(req, 1))) }))
	for n := 1; n <= steps; n++ {
		for _, after := range []bool{false, true} {
			when := fmt.Sprintf("call %d of %d, made: %t", n, steps, after)
			w := newT(t)
			req := w.request()
			ref := w.ref(req, 1)
			p := w.provider()
			revive := die(w.wires[hostA], n, after)
			err := p.Create(t.Context(), req, ref)
			revive()
			if err == nil && n < steps {
				t.Errorf("%s: it has not failed", when)
			}

			if n > 1 {
				// A partly created instance must not be reported as absent while the Create may
				// still take effect.
				if got := w.state(w.provider(), ref); got != "Provisioning" {
					t.Errorf("%s: %s", when, got)
				}
			}

			seen := w.since(func() {
				if err := w.provider().Create(t.Context(), req, ref); err != nil {
					t.Errorf("%s: %v", when, err)
				}
			})

			w.whole(t, when, req, ref)
			if d := len(changes(seen)); err == nil && d > 0 {
				t.Errorf("%s: it succeeded, and the next one made %d changes", when, d)
			}
		}
	}
}

// Concurrent Create calls for the same attempt from several processes produce one instance.
func TestCreationsAtATime(t *testing.T) {
	w := newT(t)
	req := w.request()
	ref := w.ref(req, 1)
	var wg sync.WaitGroup
	for range 8 {
		p := w.provider()
		wg.Go(func() {
			if err := p.Create(t.Context(), req, ref); err != nil {
				t.Error(err)
			}
		})
	}

	wg.Wait()
	w.whole(t, "eight at a time", req, ref)
}

// half leaves a partly created instance, as if the operator had crashed just before the n-th
// libvirt call with the given name.
func (w *world) half(req provider.CreateRequest, ref provider.Ref, call string, n int) {
	w.t.Helper()
	remove := w.wires[hostA].Add(libvirttest.On(call), func(_ string, do func() error) error {
		if n--; n > 0 {
			return do()
		}
		return errLost
	})
	defer remove()
	if err := w.provider().Create(w.t.Context(), req, ref); !errors.Is(err, errLost) {
		w.t.Fatalf("%v", err)
	}
}

// Create reuses an existing disk only if it has exactly the expected size and base image.
func TestADiskThatIsThere(t *testing.T) {
	var good libvirttest.Shape
	for _, tc := range []struct {
		reason string
		change func(*libvirttest.Shape)
		says   string
	}{
		{"the same", func(*libvirttest.Shape) {}, ""},
		{"a smaller one", func(s *libvirttest.Shape) { s.Capacity-- }, "has 4294967295 bytes, not 4294967296"},
		{"a larger one", func(s *libvirttest.Shape) { s.Capacity++ }, "has 4294967297 bytes, not 4294967296"},
		{
			"another base", func(s *libvirttest.Shape) { s.Backing = libvirttest.PoolFolder + "/other|raw" },
			"different base image",
		},
		{
			"the base as another format",
			func(s *libvirttest.Shape) { s.Backing = strings.Replace(s.Backing, "|raw", "|qcow2", 1) },
			"different base image",
		},
		{"none", func(s *libvirttest.Shape) { s.Backing = "" }, "different base image"},
	} {
		w := newT(t)
		req := w.request()
		ref := w.ref(req, 1)
		w.half(req, ref, "StorageVolUpload", 1)
		disk, seed := kvm.VolumesOf(owner, hostA, req.UID, 1)
		good, _ = w.daemons[hostA].Shape(disk)
		tc.change(&good)
		w.daemons[hostA].Reshape(disk, good)

		err := w.provider().Create(t.Context(), req, ref)
		if tc.says == "" {
			must(w.t, err)
			w.whole(t, tc.reason, req, ref)
			continue
		}

		expect(t, tc.reason, err, provider.ErrTransient, "", tc.says)
		content, _ := w.daemons[hostA].Volume(seed)
		if got, _ := w.daemons[hostA].Shape(disk); got != good || len(content) > 0 ||
			w.only().State != libvirt.DomainShutoff {
			t.Errorf("%s: it was made %+v, the seed has %d bytes", tc.reason, got, len(content))
		}
	}

	// A disk whose description or size cannot be read is not reused either.
	for _, call := range []string{"StorageVolGetXMLDesc", "StorageVolGetInfo"} {
		w := newT(t)
		req := w.request()
		ref := w.ref(req, 1)
		w.half(req, ref, "DomainCreateWithFlags", 1)
		calls, n := 0, 0
		if call == "StorageVolGetInfo" {
			n = 1 // the first StorageVolGetInfo call reads the base image's ready marker
		}

		w.wires[hostA].Add(libvirttest.On(call), func(_ string, do func() error) error {
			if calls++; calls > n*len(base.volumes) {
				return libvirt.Error{Code: uint32(libvirt.ErrInternalError), Message: "unreadable"}
			}
			return do()
		})
		expect(t, call, w.provider().Create(t.Context(), req, ref), provider.ErrTransient, "", "unreadable")
	}
}

// An existing cloud-init seed may be partly written. Create uploads it again if its size matches,
// and fails otherwise.
func TestASeedThatIsThere(t *testing.T) {
	w := newT(t)
	req := w.request()
	ref := w.ref(req, 1)
	w.half(req, ref, "StorageVolUpload", 1)
	must(w.t, w.provider().Create(t.Context(), req, ref))
	w.whole(t, "an empty seed", req, ref)

	w = newT(t)
	req = w.request()
	ref = w.ref(req, 1)
	w.half(req, ref, "DomainCreateWithFlags", 1)
	before, _ := w.daemons[hostA].Volume(w.volume(ref, "seed.iso"))
	other := req
	other.CloudInit += strings.Repeat("#", 4096)
	expect(t, "a seed of another size", w.provider().Create(t.Context(), other, ref),
		provider.ErrTransient, "", "the existing seed volume")
	if after, _ := w.daemons[hostA].Volume(w.volume(ref, "seed.iso")); string(after) != string(before) ||
		w.only().State != libvirt.DomainShutoff {
		t.Error("it was written over, or started")
	}
	must(w.t, w.provider().Create(t.Context(), req, ref))
	w.whole(t, "the seed of the same size", req, ref)
}

// Create does not resume a partly created instance that has a different spec.
func TestACreationOfAnotherSpec(t *testing.T) {
	w := newT(t)
	req := w.request()
	ref := w.ref(req, 1)
	w.half(req, ref, "StorageVolCreateXML", 1)
	other := req
	other.Spec = "v1-fedcba9876543210"

	calls := w.since(func() {
		expect(t, "another spec", w.provider().Create(t.Context(), other, ref),
			provider.ErrTransient, "", "different spec")
	})
	if got := changes(calls); len(got) > 0 {
		t.Errorf("changes %v", got)
	}
	must(w.t, w.provider().Create(t.Context(), req, ref))
	w.whole(t, "the same spec", req, ref)
}

// A disk is never smaller than the virtual size of its base image.
func TestALargeBaseImage(t *testing.T) {
	for _, tc := range []struct{ base, want uint64 }{
		{4<<30 - 1, 4 << 30},
		{4<<30 + 1, 4<<30 + 1024},
		{4<<30 + 512, 4<<30 + 1024},
		{6 << 30, 6 << 30},
	} {
		w := newT(t)
		d := w.daemons[hostA]
		for name := range base.volumes {
			if strings.HasSuffix(name, ".ready") {
				d.AddVolume(name, tc.base)
			}
		}

		req := w.request()
		ref := w.ref(req, 1)

		// After an interrupted Create, the retry must accept the existing disk even though libvirt
		// rounded its size up to whole KiB.
		w.wires[hostA].Once(libvirttest.On("StorageVolUpload"), fails(libvirt.ErrInternalError))
		expect(t, "broken off", w.provider().Create(t.Context(), req, ref), provider.ErrTransient, "")
		must(w.t, w.provider().Create(t.Context(), req, ref))
		if s, _ := d.Shape(w.volume(ref, "disk.qcow2")); s.Capacity != tc.want {
			t.Errorf("base of %d bytes: disk of %d, want %d", tc.base, s.Capacity, tc.want)
		}
	}
}

// Once the create request is older than the call timeout, Create sends no more mutating calls,
// whichever step it has reached.
func TestTheWindowClosesDuringACreation(t *testing.T) {
	for n, call := range creation {
		w := newT(t)
		p := w.provider()
		req := w.request()
		ref := w.ref(req, 1)
		made := 0
		w.wires[hostA].Add(libvirttest.On(changing...), func(_ string, do func() error) error {
			err := do()
			if made++; made == n+1 {
				w.clock.Step(w.window.CallTimeout)
			}
			return err
		})

		err := p.Create(t.Context(), req, ref)
		if got := changes(w.wires[hostA].Seen()); !slices.Equal(got, creation[:n+1]) {
			t.Errorf("after %s: changes %v", call, got)
		}
		if n == len(creation)-1 {
			must(w.t, err)
			continue
		}
		expect(t, "after "+call, err, provider.ErrTransient, provider.ReasonWindowClosed)
	}

	w := newT(t)
	p := w.provider()
	req := w.request()
	ref := w.ref(req, 1)
	w.clock.Step(w.window.CallTimeout)
	calls := w.since(func() {
		expect(t, "before all", p.Create(t.Context(), req, ref), provider.ErrTransient, provider.ReasonWindowClosed)
	})
	if len(calls) > 0 {
		t.Errorf("calls %v", calls)
	}

	// Create also stops waiting for a pending call at that deadline.
	w = newT(t)
	ref = w.ref(req, 1)
	w.clock.Step(w.window.CallTimeout - 5*time.Second)
	synctest.Test(t, func(t *testing.T) {
		w.t = providertest.Go(t)
		p := w.provider()
		free := make(chan struct{})
		defer close(free)

		w.wires[hostA].Add(libvirttest.On("StorageVolUpload"), func(string, func() error) error {
			<-free
			return errLost
		})

		began := time.Now()
		expect(t, "a call that hangs", p.Create(t.Context(), req, ref), provider.ErrTransient, "")
		if d := time.Since(began); d != 5*time.Second {
			t.Errorf("it took %v", d)
		}
	})
}
