package observe_test

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// rationed is a provider whose periodic list calls fail with err, if err is set.
type rationed struct {
	provider.Provider
	err atomic.Pointer[provider.Error]
}

func (r *rationed) ListByTag(ctx context.Context) (provider.Listing, error) {
	if err := r.err.Load(); err != nil && provider.RoutineOf(ctx) == provider.RoutineDrift {
		return provider.Listing{}, err
	}
	return r.Provider.ListByTag(ctx)
}

func TestAPostponedListIsNoFailureAndKeepsTheLastOneInUse(t *testing.T) {
	observing(t, callTimeout, func(t *testing.T, x *rig) {
		r := &rationed{Provider: x.entries[0].Provider}
		x.entries[0].Provider = r
		p := x.create("a", "")
		x.start()
		x.expectLists("at the start", "cloud 1 0s")
		postponed := provider.Wrap(provider.ErrTransient, "list", "cloud", "",
			nil).WithReason(provider.ReasonBusy).WithRetryAfter(time.Hour)
		r.err.Store(postponed)
		x.pass(5 * interval)
		x.expectLists("while lists are postponed")
		if _, ok := x.observer.Seen("cloud", p.UID, p.ProviderID); !ok {
			t.Error("the last list is no longer used")
		}

		r.err.Store(provider.Wrap(provider.ErrTransient, "list", "cloud", "", errors.New("down")))
		x.pass(interval)
		r.err.Store(postponed)
		x.pass(2 * interval)
		if _, ok := x.observer.Seen("cloud", p.UID, p.ProviderID); ok {
			t.Error("the list from before a failure is still used")
		}
	})
}
