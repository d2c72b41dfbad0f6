package gcp_test

import (
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/test/gcpemulator"
)

// Filtered lists have a quota of their own, filtered_list_cost_overhead, so lists of operations can
// be rejected while every other call works. The 403 must count neither as absence nor as a denial,
// which would open the project's circuit breaker.
func TestOperations_ExhaustedListQuotaDelaysOnlyAbsence(t *testing.T) {
	w := newT(t, gcpemulator.Options{})
	p := w.provider()
	running, _ := w.create(p)
	gone, _ := w.create(p)
	w.emulator.Vanish(gone.ID)
	w.advance(past)

	remove := w.emulator.LimitRate(gcpemulator.On("zoneOperations.list"), 0, 403, "")
	w.create(p)
	w.list(p)
	w.expect(t, "a running VM", p, running, "Running")
	expectHealth(t, "without quota", p, "")
	_, err := p.Get(t.Context(), gone)
	expect(t, "Get of a missing VM", err, provider.ErrTransient, "", "list zoneOperations", "rateLimitExceeded")
	must(w.t, p.Delete(t.Context(), running))
	if n := w.emulator.Calls("instances.delete"); n != 1 {
		t.Errorf("%d deletions were sent, want 1", n)
	}

	remove()
	_, err = p.Get(t.Context(), gone)
	expect(t, "Get of a missing VM with quota", err, provider.ErrNotFound, "")
	must(w.t, p.Delete(t.Context(), running))
}
