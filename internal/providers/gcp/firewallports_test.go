package gcp_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// A new VM's port stays open while lists do not show the VM yet.
func TestAStaleListDoesNotCloseTheFirewallPortOfANewVM(t *testing.T) {
	w, p := newManaged(t, gcpemulator.Options{ListLag: 50 * time.Second})
	w.create(p)
	w.minutes(p, 3)
	w.create(p, port(8080))

	for range 12 {
		w.advance(5 * time.Second)
		w.list(p)
		w.expectOpen(t, "while the list lags", "3128,8080")
	}
	w.minutes(p, 5)
	w.expectOpen(t, "later", "3128,8080")
}

// Once a list has shown a VM, the first list after its deletion closes its port, however recently
// the VM was created.
func TestThePortOfAYoungVMIsClosedWithIt(t *testing.T) {
	w, p := newManaged(t, gcpemulator.Options{})
	w.create(p)
	ref, _ := w.create(p, port(8080))
	w.list(p)
	must(w.t, p.Delete(t.Context(), ref))
	w.list(p)
	w.expectOpen(t, "after the next list", "3128")
}

// The port stays open while a new disk is listed without its VM, because the VM may be about to appear.
func TestADiskClosesNoPort(t *testing.T) {
	w, p := newManaged(t, gcpemulator.Options{})
	ref, _ := w.create(p)
	w.emulator.LoseMain(ref.ID)
	w.list(p)
	w.expectOpen(t, "while the disk is young", "3128")
	w.minutes(p, 3)
	w.expectOpen(t, "later", "none")
}

// A slow list that finishes after a newer list is ignored and closes no port.
func TestAListThatWasOvertakenClosesNoPort(t *testing.T) {
	w, p := newManaged(t, gcpemulator.Options{})
	w.create(p)
	reached, release := w.emulator.HoldAnswer(gcpemulator.On("instances.aggregatedList"))
	done := make(chan struct{})
	go func() {
		defer close(done)
		_, _ = p.ListByTag(t.Context())
	}()

	<-reached
	w.advance(time.Second)
	w.create(p, port(8080))
	w.list(p)
	release()
	<-done
	w.expectOpen(t, "after both", "3128,8080")
}

// When this process opens a port, it keeps the ports that another operator process has opened since
// the last list.
func TestAPortThatAnotherProcessHasOpenedStaysOpen(t *testing.T) {
	w, p := newManaged(t, gcpemulator.Options{})
	w.create(p)
	w.minutes(p, 3)
	w.create(w.provider(), port(9090))
	w.advance(10 * time.Minute) // p's cached copy of the rule has expired.
	w.create(p, port(8080))
	w.expectOpen(t, "without a list", "3128,8080,9090")
}

// If there are no VMs and no firewall rule, the provider sends no delete request.
func TestNoRuleIsRemovedThatIsNotThere(t *testing.T) {
	w, p := newManaged(t, gcpemulator.Options{})
	w.minutes(p, 3)
	if n := w.emulator.Calls("firewalls.delete"); n != 0 {
		t.Errorf("%d removals", n)
	}
}
