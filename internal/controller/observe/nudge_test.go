package observe_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/registry"
)

// exchange replaces the configured providers with entries.
func (x *rig) exchange(entries ...registry.Handle) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.entries = entries
}

// After a Nudge, new and reconfigured providers are watched and listed without waiting for the
// interval. Removed providers are no longer watched, and unchanged providers are left alone.
func TestANudgeAppliesProviderChangesWithoutWaitingForTheInterval(t *testing.T) {
	watching(t, true, func(_ *testing.T, x *rig, w *watched) {
		x.entry("second", providertest.BackendOptions{})
		second := x.All()[1]
		x.start()
		x.pass(interval / 2)
		next := &watched{Provider: w.Provider, changes: make(chan provider.Change)}
		x.exchange(registry.Handle{Name: "cloud", Provider: next}, second)
		x.entry("third", providertest.BackendOptions{})
		for range 3 { // the three nudges are coalesced into one
			x.observer.Nudge()
		}

		synctest.Wait()
		x.wantWatches("the old client", w, 1, 1)
		x.wantWatches("the new one", next, 1, 0)
		for name, want := range map[string]int{"cloud": 2, "second": 1, "third": 1} {
			if got := x.lists(name); got != want {
				x.t.Errorf("%s was listed %d times, want %d", name, got, want)
			}
		}

		x.exchange(second)
		x.observer.Nudge()
		synctest.Wait()
		x.wantWatches("the removed one", next, 1, 1)
		x.pass(interval / 2)
		if got := x.lists("second"); got != 2 {
			x.t.Errorf("a nudge has moved the interval: listed %d times", got)
		}
	})
}

func TestANudgeBeforeTheStartIsKept(t *testing.T) {
	observing(t, callTimeout, func(_ *testing.T, x *rig) {
		x.observer.Nudge()
		x.observer.Nudge()
		x.start()
		if got := x.lists("cloud"); got != 1 {
			x.t.Errorf("listed %d times", got)
		}
	})
}

// After a provider is reconfigured, a pending list call of its old client must neither delay nor
// overwrite the new client's list.
func TestAListOfAnOldClientDoesNotCount(t *testing.T) {
	observing(t, time.Hour, func(_ *testing.T, x *rig) {
		p := x.create("a", "")
		old := &slow{Provider: x.All()[0].Provider, release: make(chan struct{})}
		x.exchange(registry.Handle{Name: "cloud", Provider: old})
		fast := old.Provider
		x.start() // the old client's list hangs
		x.exchange(registry.Handle{Name: "cloud", Provider: fast})
		x.observer.Nudge()
		synctest.Wait()
		if _, ok := x.observer.Seen("cloud", p.UID, p.ProviderID); !ok {
			x.t.Error("the list of the new client waits for that of the old one")
		}

		close(old.release) // the old client now returns an empty list
		synctest.Wait()
		if _, ok := x.observer.Seen("cloud", p.UID, p.ProviderID); !ok {
			x.t.Error("the old client's list has replaced the new one's")
		}

		x.wantWoken("by the old client's list")
		x.exchange()
		x.observer.Nudge()
		synctest.Wait()
		if _, ok := x.observer.Seen("cloud", p.UID, p.ProviderID); ok {
			x.t.Error("what a removed entry showed is still told")
		}
	})
}

// slow is a provider whose list calls block until release is closed, and then return no instances.
type slow struct {
	provider.Provider
	release chan struct{}
}

func (s *slow) ListByTag(context.Context) (provider.Listing, error) {
	<-s.release
	return provider.Listing{}, nil
}
