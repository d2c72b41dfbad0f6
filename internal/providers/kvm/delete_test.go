package kvm_test

import (
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/digitalocean/go-libvirt"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/libvirttest"
)

// nothing checks that all domains and instance volumes are gone, and that the base images remain.
func (w *world) nothing(t *testing.T, when string) {
	t.Helper()
	for host, d := range w.daemons {
		if all := d.Domains(); len(all) > 0 {
			t.Errorf("%s: domains on %s: %+v", when, host, all)
		}
		for name := range base.volumes {
			if _, ok := d.Volume(name); !ok {
				t.Errorf("%s: the base image has gone from %s", when, host)
			}
		}
	}

	if left := w.instances(); len(left) > 0 {
		t.Errorf("%s: volumes %q", when, left)
	}
}

// Delete removes the domain last, so that the domain's metadata identifies the owner for as long as
// any volume remains.
func TestTheStepsOfARemoval(t *testing.T) {
	w := newT(t)
	p := w.provider()
	_, ref := w.made(p)
	calls := w.since(func() { must(w.t, p.Delete(t.Context(), ref)) })
	if got, want := changes(calls), []string{
		"DomainDestroyFlags", "StorageVolDelete", "StorageVolDelete", "DomainUndefineFlags",
	}; !slices.Equal(got, want) {
		t.Errorf("changes %v, want %v", got, want)
	}

	w.nothing(t, "a removal")
	calls = w.since(func() { must(w.t, p.Delete(t.Context(), ref)) })
	if got := changes(calls); len(got) > 0 {
		t.Errorf("changes of nothing: %v", got)
	}
}

// The reconciler deletes only after Get has succeeded, and Get also asks for the guest's address.
func TestDelete_FinishesWithEachOptionalCallRefused(t *testing.T) {
	for _, call := range []string{"NetworkLookupByName", "NetworkGetDhcpLeases", "DomainInterfaceAddresses"} {
		w := newT(t)
		p := w.provider()
		_, ref := w.made(p)
		d, _ := w.daemon(ref.ID)
		d.Forget()
		w.wires[hostA].Add(libvirttest.On(call), fails(libvirt.ErrAccessDenied))

		calls := w.since(func() {
			_, err := p.Get(t.Context(), ref)
			must(w.t, err)
		})
		if !slices.Contains(calls, call) {
			t.Errorf("Get did not call %s", call)
		}
		must(w.t, p.Delete(t.Context(), ref))
		w.nothing(t, "without "+call)
	}
}

func TestARemovalFromEveryState(t *testing.T) {
	for state := libvirt.DomainNostate; state <= libvirt.DomainPmsuspended+1; state++ {
		for _, reason := range []int32{0, 1, 5, 6} {
			w := newT(t)
			p := w.provider()
			_, ref := w.made(p)
			d, name := w.daemon(ref.ID)
			d.Set(name, state, reason)
			d.Keep(name, libvirt.DomainUndefineManagedSave|libvirt.DomainUndefineSnapshotsMetadata|
				libvirt.DomainUndefineNvram|libvirt.DomainUndefineCheckpointsMetadata)

			when := fmt.Sprintf("state %d, reason %d", state, reason)
			if err := p.Delete(t.Context(), ref); err != nil {
				t.Errorf("%s: %v", when, err)
			}
			w.nothing(t, when)
		}
	}
}

// At whichever libvirt call the operator crashes during Delete, Get still reports what remains, and
// the next process completes the deletion.
func TestARemovalThatIsInterrupted(t *testing.T) {
	w := newT(t)
	p := w.provider()
	_, ref := w.made(p)
	steps := len(w.since(func() { must(w.t, p.Delete(t.Context(), ref)) }))
	for n := 1; n <= steps; n++ {
		for _, after := range []bool{false, true} {
			when := fmt.Sprintf("call %d of %d, made: %t", n, steps, after)
			w := newT(t)
			p := w.provider()
			_, ref := w.made(p)
			revive := die(w.wires[hostA], n, after)
			err := p.Delete(t.Context(), ref)
			revive()
			if err == nil && n < steps {
				t.Errorf("%s: it has not failed", when)
			}

			anything := len(w.daemons[hostA].Domains())+len(w.instances()) > 0
			next := w.provider()
			if got := w.state(next, w.old(ref)); (got == "not_found") == anything {
				t.Errorf("%s: %s, and something is left: %t", when, got, anything)
			}
			if shown, _ := w.list(next); (len(shown) == 1 && strings.HasSuffix(shown[0], ref.ID)) != anything {
				t.Errorf("%s: list %q, and something is left: %t", when, shown, anything)
			}
			if len(w.instances()) > 0 && len(w.daemons[hostA].Domains()) == 0 {
				t.Errorf("%s: the domain has gone before %q", when, w.instances())
			}
			if err := next.Delete(t.Context(), ref); err != nil {
				t.Errorf("%s: %v", when, err)
			}
			w.nothing(t, when)
		}
	}
}

// If QEMU cannot be stopped gracefully, Delete kills it.
func TestAStuckDomain(t *testing.T) {
	w := newT(t)
	p := w.provider()
	_, ref := w.made(p)
	w.wires[hostA].Once(libvirttest.On("DomainDestroyFlags"), fails(libvirt.ErrSystemError))
	calls := w.since(func() { must(w.t, p.Delete(t.Context(), ref)) })
	if got, want := changes(calls), []string{
		"DomainDestroyFlags", "DomainDestroyFlags", "StorageVolDelete",
		"StorageVolDelete", "DomainUndefineFlags",
	}; !slices.Equal(got, want) {
		t.Errorf("changes %v, want %v", got, want)
	}
	if got, want := w.daemons[hostA].Destroyed(), []libvirt.DomainDestroyFlagsValues{
		libvirt.DomainDestroyDefault,
	}; !slices.Equal(got, want) {
		t.Errorf("flags %v, want %v", got, want)
	}
	w.nothing(t, "a stuck one")

	// If the domain cannot be powered off at all, Delete removes nothing.
	w = newT(t)
	p = w.provider()
	_, ref = w.made(p)
	w.wires[hostA].Add(libvirttest.On("DomainDestroyFlags"), fails(libvirt.ErrSystemError))
	expect(t, "one that cannot be killed", p.Delete(t.Context(), ref), provider.ErrTransient, "", "DomainDestroyFlags")
	if len(w.instances()) != 2 || w.only().State != libvirt.DomainRunning {
		t.Errorf("left %+v, %q", w.only(), w.instances())
	}
	// A lost response to the graceful request does not make Delete kill QEMU.
	w = newT(t)
	p = w.provider()
	_, ref = w.made(p)
	w.wires[hostA].Once(libvirttest.On("DomainDestroyFlags"), func(string, func() error) error { return errLost })
	calls = w.since(func() {
		expect(t, "a lost answer", p.Delete(t.Context(), ref), provider.ErrTransient, "")
	})
	if got := changes(calls); len(got) != 1 {
		t.Errorf("changes %v", got)
	}
}

// Delete succeeds if the domain shuts down by itself just before Delete powers it off.
func TestADomainThatEndsMeanwhile(t *testing.T) {
	for _, hard := range []bool{false, true} {
		w := newT(t)
		p := w.provider()
		_, ref := w.made(p)
		d, name := w.daemon(ref.ID)
		if hard { // the domain shuts down between the graceful and the forced request
			w.wires[hostA].Once(libvirttest.On("DomainDestroyFlags"), fails(libvirt.ErrSystemError))
		}

		n := 0
		w.wires[hostA].Add(libvirttest.On("DomainDestroyFlags"), func(_ string, do func() error) error {
			if n++; n == 1 {
				d.Set(name, libvirt.DomainShutoff, int32(libvirt.DomainShutoffShutdown))
			}
			return do() // fails, because the domain is no longer running
		})
		must(w.t, p.Delete(t.Context(), ref))
		w.nothing(t, "one that ends meanwhile")
	}
}

// Delete retries if the domain is started while it is being deleted, and gives up if that keeps
// happening.
func TestADomainThatIsStartedMeanwhile(t *testing.T) {
	w := newT(t)
	p := w.provider()
	_, ref := w.made(p)
	d, name := w.daemon(ref.ID)
	for _, call := range []string{"StorageVolDelete", "DomainUndefineFlags"} {
		w.wires[hostA].Once(libvirttest.On(call), func(_ string, do func() error) error {
			d.Set(name, libvirt.DomainRunning, 1)
			return do()
		})
	}
	must(w.t, p.Delete(t.Context(), ref))
	w.nothing(t, "one that was started")

	w = newT(t)
	p = w.provider()
	_, ref = w.made(p)
	d, name = w.daemon(ref.ID)
	var rounds atomic.Int32
	w.wires[hostA].Add(libvirttest.On("DomainUndefineFlags"), func(string, func() error) error {
		rounds.Add(1)
		d.Set(name, libvirt.DomainRunning, 1) // undefining a running domain only makes it transient
		return nil
	})
	expect(t, "one that is always started", p.Delete(t.Context(), ref),
		provider.ErrTransient, "", "keeps being restarted")
	if rounds.Load() != 3 {
		t.Errorf("%d rounds", rounds.Load())
	}
}

// Delete succeeds if the domain or a volume disappears between any two of its libvirt calls.
func TestThingsThatVanish(t *testing.T) {
	w := newT(t)
	p := w.provider()
	_, ref := w.made(p)
	steps := w.since(func() { must(w.t, p.Delete(t.Context(), ref)) })
	for n := range steps {
		for _, what := range []string{"domain", "disk.qcow2", "seed.iso", "all"} {
			w := newT(t)
			p := w.provider()
			_, ref := w.made(p)
			d, name := w.daemon(ref.ID)
			i := 0
			disk, seed := w.volume(ref, "disk.qcow2"), w.volume(ref, "seed.iso")
			w.wires[hostA].Add(libvirttest.All, func(_ string, do func() error) error {
				if i++; i == n+1 {
					if what == "domain" || what == "all" {
						d.Undefine(name)
					}
					for _, v := range []string{disk, seed} {
						if what == "all" || strings.HasSuffix(v, what) {
							d.RemoveVolume(v)
						}
					}
				}
				return do()
			})

			when := fmt.Sprintf("%s before call %d (%s)", what, n+1, steps[n])
			if err := p.Delete(t.Context(), ref); err != nil {
				t.Errorf("%s: %v", when, err)
			}
			w.nothing(t, when)
		}
	}
}

// Delete removes an instance only if both the attempt and the identity in the Ref match.
func TestARemovalOfAnother(t *testing.T) {
	w := newT(t)
	p := w.provider()
	req, ref := w.made(p)
	for reason, other := range map[string]provider.Ref{
		"a later attempt":      {ID: ref.ID, UID: ref.UID, Attempt: 2},
		"attempt 0":            {ID: ref.ID, UID: ref.UID},
		"attempt -1":           {ID: ref.ID, UID: ref.UID, Attempt: -1},
		"another identity":     {ID: ref.ID, UID: ref.UID, Attempt: 1, Identity: kvm.DomainUUID(owner, ref.UID, 2)},
		"no identity of ours":  {ID: ref.ID, UID: ref.UID, Attempt: 1, Identity: "1234"},
		"it on the other host": {ID: "hosts/" + hostB + "/domains/" + req.Name, UID: ref.UID, Attempt: 1},
	} {
		calls := w.since(func() {
			if err := p.Delete(t.Context(), other); err != nil {
				t.Errorf("%s: %v", reason, err)
			}
		})
		// A Ref that cannot match any instance causes no libvirt call.
		if len(calls) > 0 && (other.Attempt < 1 || other.Identity != "") {
			t.Errorf("%s: calls %v", reason, calls)
		}
		w.expect(t, reason, p, ref, "Running")
	}

	expect(t, "another UID's", p.Delete(t.Context(), provider.Ref{ID: ref.ID, UID: "x", Attempt: 1}),
		provider.ErrConflict, "", ref.UID)
	expect(t, "an ID of somewhere else",
		p.Delete(t.Context(), provider.Ref{ID: "hosts/hv-c/domains/" + req.Name, UID: ref.UID, Attempt: 1}),
		provider.ErrPermanent, provider.ReasonScopeMismatch)
	w.whole(t, "after all", req, ref)
	ref.Identity = kvm.DomainUUID(owner, ref.UID, 1)
	must(w.t, p.Delete(t.Context(), ref))
	w.nothing(t, "with its identity")
}

// A later attempt may create a domain with the same name after Delete has read the old domain.
// Delete leaves the new domain alone, because it addresses domains by UUID.
func TestALaterAttemptComesMeanwhile(t *testing.T) {
	w := newT(t)
	p := w.provider()
	req, ref := w.made(p)
	later := w.ref(req, 2)
	at, release := w.wires[hostA].Hold(libvirttest.On("DomainDestroyFlags"))
	done := make(chan error, 1)
	go func() { done <- p.Delete(t.Context(), ref) }()
	<-at

	other := w.provider()
	must(w.t, other.Delete(t.Context(), ref))
	must(w.t, other.Create(t.Context(), req, later))
	release()
	must(w.t, <-done)
	w.wires[hostA] = &libvirttest.Wire{} // reset the recorded calls, in which whole must find no deletion
	w.whole(t, "the later attempt", req, later)
}
