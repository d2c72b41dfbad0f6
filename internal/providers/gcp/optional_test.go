package gcp_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// tearDown makes the reconciler's calls until the instance is confirmed gone. Get must succeed
// before each Delete.
func (w *world) tearDown(t *testing.T, ref provider.Ref) {
	t.Helper()
	p := w.provider()
	for range 10 {
		w.advance(time.Minute)
		_, err := p.Get(t.Context(), ref)
		if provider.Class(err) == provider.ErrNotFound {
			if shown, _ := w.list(p); len(shown)+len(w.left()) > 0 {
				t.Errorf("the list shows %q, and %q is left", shown, w.left())
			}
			return
		}
		must(w.t, err)
		_ = p.Delete(t.Context(), ref) // It also reports the failure of an earlier deletion.
	}
	t.Errorf("the deletion did not finish, and %q is left", w.left())
}

func TestDelete_FinishesWithEachOptionalCallRefused(t *testing.T) {
	scenes := map[string]func(*world, provider.Ref){
		"a running VM":    func(*world, provider.Ref) {},
		"a stopped VM":    func(w *world, ref provider.Ref) { w.emulator.Stop(ref.ID) },
		"a leftover disk": func(w *world, ref provider.Ref) { w.emulator.LoseMain(ref.ID) },
		"a deletion that fails once": func(w *world, _ provider.Ref) {
			w.emulator.InjectOnce(gcpemulator.On("instances.delete"),
				late(gcpemulator.OperationError{Code: "INTERNAL_ERROR"}))
		},
	}

	for _, call := range []string{
		"zoneOperations.list", "globalOperations.get", "zones.list", "regions.list",
		"firewalls.get", "firewalls.delete",
	} {
		for _, status := range []int{400, 403} {
			for name, arrange := range scenes {
				t.Run(fmt.Sprint(call, " ", status, " ", name), func(t *testing.T) {
					w := newT(t, gcpemulator.Options{})
					w.firewall = "firewall: {manage: true, sourceRanges: [198.18.0.0/24]}\n"
					ref, _ := w.create(w.provider())
					arrange(w, ref)
					w.emulator.Inject(gcpemulator.On(call), gcpemulator.Fault{Status: status})
					w.tearDown(t, ref)
				})
			}
		}
	}
}

func TestGet_ReportsAFailedCreationIfTheFilterForDeletionsIsRejected(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	w.emulator.InjectOnce(gcpemulator.On("instances.insert"), late(gcpemulator.OperationError{Code: "QUOTA_EXCEEDED"}))
	ref, _ := w.create(p)
	list := gcpemulator.On("zoneOperations.list")
	rejectTheNext := func() { w.emulator.InjectOnce(list, gcpemulator.Fault{Status: 400}) }
	w.emulator.InjectOnce(list, gcpemulator.Fault{OnCall: rejectTheNext})
	expect(t, "the creation", w.get(p, ref).Err, provider.ErrQuotaExceeded, "")
}

func TestGet_WithoutOperationsAbsenceNeedsTheWindowAndTheZone(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	ref := w.ref(w.request(), 1)
	w.emulator.Inject(gcpemulator.On("zoneOperations.list"), gcpemulator.Fault{Status: 403})
	w.expect(t, "within the window", p, ref, "Provisioning")
	w.advance(past)
	w.expect(t, "after the window", p, ref, "not_found")
	w.emulator.Inject(gcpemulator.On("zones.list"), gcpemulator.Fault{Status: 403})
	w.expect(t, "without the zones", p, ref, "denied")
}
