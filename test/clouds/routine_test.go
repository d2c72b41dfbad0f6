package clouds

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/cloudvm"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

// throttled runs test for each cloud with n providers of one account. Their rate limiters use the
// simulated time of a synctest bubble.
func throttled(t *testing.T, n int, test func(*testing.T, *world, []provider.Provider)) {
	for _, kind := range fakecloud.Kinds() {
		t.Run(fmt.Sprint(kind, "/", n), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(providertest.Go(t), kind, fakecloud.Options{})
				factory := cloudvm.Factory(func(opts provider.Options, s cloudvm.Settings) (provider.Provider, error) {
					s.Transport = w.Cloud
					return kind.Build(w.config(), opts, s)
				})

				var providers []provider.Provider
				for i := range n {
					p, err := factory(t.Context(), provider.Options{Name: fmt.Sprint("cloud", i), Owner: owner, Window: w.window})
					must(t, err)
					providers = append(providers, p)
				}

				test(t, w, providers)
			})
		})
	}
}

// tick does all routine work of each provider once, and lets a second pass. It counts each
// provider's successful drift lists in listed.
func (w *world) tick(ctx context.Context, providers []provider.Provider, listed []int) {
	for i, p := range providers {
		for _, kind := range []provider.Routine{provider.RoutineDrift, provider.RoutineSweep} {
			_, err := p.ListByTag(provider.WithRoutine(ctx, kind))
			if !provider.Postponed(err) {
				must(w.t, err)
			}
			if err == nil && kind == provider.RoutineDrift {
				listed[i]++
			}
		}
		if s := w.check(p); !s.Ready {
			w.t.Fatalf("the check reports %+v", s)
		}
	}

	<-time.After(time.Second)
	w.clock.Step(time.Second)
}

func TestBudget_RoutineWorkEverySecondStarvesNothing(t *testing.T) {
	// seconds is long enough to empty the bucket, and perSecond is the rate of one provider.
	seconds := map[fakecloud.Kind]int{fakecloud.Hetzner: 600, fakecloud.DigitalOcean: 200, fakecloud.AWS: 30}
	perSecond := map[fakecloud.Kind]float64{fakecloud.Hetzner: 0.39, fakecloud.DigitalOcean: 0.66, fakecloud.AWS: 9}

	for _, n := range []int{1, 5} {
		throttled(t, n, func(t *testing.T, w *world, providers []provider.Provider) {
			listed := make([]int, n)
			for range seconds[w.Kind] {
				w.tick(t.Context(), providers, listed)
			}

			clear(listed)
			before := len(w.Requests())
			for range seconds[w.Kind] {
				w.tick(t.Context(), providers, listed)
			}

			if got, most := len(w.Requests())-before, int(0.8*perSecond[w.Kind]*float64(seconds[w.Kind])); got > most {
				t.Errorf("routine work sent %d requests, want at most %d", got, most)
			}
			for i, lists := range listed {
				if lists < 5 {
					t.Errorf("provider %d answered only %d lists", i, lists)
				}
			}

			p := providers[0]
			if f := p.(provider.Preflighter).Preflight(t.Context(), provider.PreflightRequest{Port: 3128}); len(f) < 2 {
				t.Errorf("the preflight check ended early: %+v", f)
			}

			ref := w.create(p, w.request())
			w.get(p, ref)
			must(t, p.Delete(t.Context(), ref))
			w.list(p)
		})
	}
}

func TestBudget_ARepeatedCheckFollowsOtherRequests(t *testing.T) {
	throttled(t, 1, func(t *testing.T, w *world, providers []provider.Provider) {
		p := providers[0]
		for range 100 {
			w.check(p)
		}
		if n := len(w.Requests()); n > 50 {
			t.Errorf("100 checks at once sent %d requests", n)
		}

		restore := w.always("", fakecloud.Fault{Refuse: fakecloud.Unauthorized})
		_, err := p.ListByTag(t.Context())
		wantClass(t, "ListByTag", err, provider.ErrDenied, "")
		if s := w.check(p); s.Ready {
			t.Errorf("after a denied list, the check reports %+v", s)
		}

		restore()
		w.list(p)
		if s := w.check(p); !s.Ready {
			t.Errorf("after an answered list, the check reports %+v", s)
		}
	})
}
