package gc_test

import (
	"context"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// rationed is a provider that postpones every second list call of the collector, as if to save API
// quota.
type rationed struct {
	provider.Provider
	lists int
}

func (r *rationed) ListByTag(ctx context.Context) (provider.Listing, error) {
	if r.lists++; r.lists%2 == 0 && provider.RoutineOf(ctx) == provider.RoutineSweep {
		return provider.Listing{}, provider.Wrap(provider.ErrTransient, "list", "cloud",
			"", nil).WithReason(provider.ReasonBusy).WithRetryAfter(time.Minute)
	}
	return r.Provider.ListByTag(ctx)
}

func TestAPostponedListOnlyDelaysTheCollection(t *testing.T) {
	x := newRig(t, providertest.BackendOptions{})
	x.entries[0].Provider = &rationed{Provider: x.entries[0].Provider}
	id := x.orphan("a")
	x.grow()
	x.sweep()
	if r := x.sweepAll().Providers[0]; !provider.Postponed(r.Err) {
		t.Fatalf("the second sweep was not postponed: %+v", r)
	}

	x.there(id)
	x.sweep()
	x.there()
}
