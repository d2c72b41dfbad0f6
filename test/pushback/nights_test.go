package pushback_test

import (
	"bytes"
	"cmp"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/sitememory"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/store"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

// nights runs a crawl once a day. Each night has a new operator and new gateways, which get only
// what the last operator has stored.
type nights struct {
	t      *testing.T
	stored []store.Entry
	past   int
}

// crawl runs the next night. The functions of prepare run before the first request.
func (n *nights) crawl(s *setup, prepare ...func(*world)) (r *result) {
	s.memory = &sitememory.Memory{}
	s.memory.Restore(n.stored)
	s.memory.Loaded()

	inBubble(n.t, func(t *testing.T) {
		sleep(t.Context(), time.Duration(n.past)*24*time.Hour)
		w := newWorld(t, *s)
		for _, f := range prepare {
			f(w)
		}
		r = w.crawl()
		w.stop()
		n.stored = s.memory.Changes(true, time.Now())
	})
	n.past++
	return r
}

// remembersRate reports whether the next night would start with a rate.
func (n *nights) remembersRate() bool {
	return slices.ContainsFunc(n.stored, func(e store.Entry) bool { return bytes.Contains(e.Value, []byte(`"rate"`)) })
}

func (n *nights) wantNothingStored() {
	n.t.Helper()
	if slices.ContainsFunc(n.stored, func(e store.Entry) bool { return e.Value != nil }) {
		n.t.Errorf("the store still has %s", n.stored)
	}
}

// nightOf returns a crawl of 300 pages through a list of eight.
func nightOf(seed int, m model) *setup {
	s := newSetup(2 * seed)
	s.pages, s.members, s.listed, s.jitter = 300, 8, true, 0.2
	s.model = m
	return s
}

func healthy(*visit) *rejection { return nil }

// refusing returns a site that refuses the members with those numbers.
func refusing(numbers ...int) model {
	return when(func(v *visit) bool {
		return slices.ContainsFunc(numbers, func(n int) bool { return v.member() == member(n) })
	}, forbidden)
}

// nginx returns limit_req with nodelay, at a site that also refuses one exit.
func nginx(rate, burst float64, code int) model {
	return either(refusing(3), bucket(rate, burst, status(code)))
}

func wantAllPagesWithin(t *testing.T, r *result, longest time.Duration) {
	t.Helper()
	if r.delivered != r.pages || r.lastPage > longest {
		t.Errorf("%v; want all pages within %v", r, longest)
	}
}

func scaled(d time.Duration, factor float64) time.Duration { return time.Duration(factor * float64(d)) }

func TestNights_AfterTheFirstHaveAQuarterOfItsRejections(t *testing.T) {
	for i, limit := range []struct {
		rate, burst float64
		code        int
	}{{2, 5, 503}, {2, 5, 429}, {2, 0, 503}, {2, 10, 503}, {2, 20, 429}, {1, 5, 503}, {5, 0, 429}, {5, 10, 503}, {40.0 / 60, 3, 429}} {
		t.Run(fmt.Sprintf("%+v", limit), func(t *testing.T) {
			if i > 0 {
				tier.Full(t, "each limit has a week of crawls")
			}
			n := nights{t: t}
			first := n.crawl(nightOf(0, nginx(limit.rate, limit.burst, limit.code)))
			// With the largest burst, a later crawl ends before it meets the limit, so nothing renews the week.
			count := 9
			if limit.burst == 20 {
				count = 7
			}
			for night := 1; night < count; night++ {
				r := n.crawl(nightOf(night, nginx(limit.rate, limit.burst, limit.code)))
				wantAllPagesWithin(t, r, scaled(first.lastPage, 1.15))
				if 4*r.rejected > first.rejected {
					t.Errorf("night %d has %d rejections, after %d in the first", night+1, r.rejected, first.rejected)
				}
			}
		})
	}
}

func TestNights_ACrawlOfSevenSecondsConfirmsItsRate(t *testing.T) {
	for _, code := range []int{503, 429} {
		night := func(seed int) *setup {
			s := nightOf(seed, bucket(2, 5, status(code)))
			s.pages, s.members, s.clients, s.pageTime = 54, 3, 4, 60*time.Millisecond
			return s
		}
		n := nights{t: t}
		first, second := n.crawl(night(0)), n.crawl(night(1))

		wantAllPagesWithin(t, second, scaled(first.lastPage, 1.15))
		if 4*second.rejected > first.rejected {
			t.Errorf("%d: the second night has %d rejections, after %d in the first", code, second.rejected, first.rejected)
		}
	}
}

func TestNights_SlowPagesDoNotRaiseTheRememberedRate(t *testing.T) {
	const limit = 40.0 / 60
	for seed := range 3 {
		s := nightOf(seed, bucket(limit, 3, status(429)))
		s.members, s.clients, s.pageTime = 10, 16, time.Second
		(&nights{t: t}).crawl(s)

		sites := s.memory.Sites("", time.Time{})
		if len(sites) != 1 || sites[0].RatePerExit > limit || sites[0].RatePerExit < 0.85*limit {
			t.Errorf("got %+v, want a little less than %.3f", sites, limit)
		}
		t.Log(sites)
	}
}

func TestNights_ForgetAfterAWeek(t *testing.T) {
	n := nights{t: t}
	n.crawl(nightOf(0, nginx(2, 5, 503)))
	n.past += 7

	fresh := (&nights{t: t}).crawl(nightOf(1, healthy))
	wantAllPagesWithin(t, n.crawl(nightOf(1, healthy)), scaled(fresh.lastPage, 1.05))
}

func TestNights_ALimitThatBlocksIsNotMetAgain(t *testing.T) {
	const half = 30 * time.Minute
	night := func(seed int, announces string, lasts time.Duration) *setup {
		site := costlySite{
			limiter: limiter.SlidingWindow(20, time.Minute), key: byAddress, announces: announces,
			cost: costsBlock, block: 5 * time.Minute,
		}
		w := newCostlyWorld(seed, site, 8, lasts)
		w.members, w.clients, w.remembersHold = 8, 16, true
		return &w.setup
	}
	percent := func(r *result) float64 { return 100 * r.pagesBetween(0, half) / (8 * 20 * half.Minutes()) }

	for _, announces := range []string{saysTruth, saysNothing} {
		for _, lasts := range []time.Duration{half, time.Hour, 2 * time.Hour} {
			t.Run(fmt.Sprint(announces, " for ", lasts), func(t *testing.T) {
				if announces != saysNothing || lasts != half || tier.Race {
					tier.Full(t, "each story simulates hours")
				}
				n := nights{t: t}
				first, second := n.crawl(night(0, announces, lasts)), n.crawl(night(1, announces, half))
				t.Logf("%.0f%% of the allowed pages in the first half hour of the first night, and %.0f%% in the second",
					percent(first), percent(second))
				if percent(second) < 80 {
					t.Errorf("the second night has got %.0f%% of the allowed pages, want 80%%; stored %s", percent(second), n.stored)
				}
			})
		}
	}
}

func TestNights_ALiftedLimitCostsTwoMinutesOnce(t *testing.T) {
	for name, limit := range map[string]model{
		"a token bucket":       bucket(2, 5, status(503)),
		"a window of a minute": window(15, time.Minute, false, status(429)),
	} {
		t.Run(name, func(t *testing.T) {
			n := nights{t: t}
			first := nightOf(0, limit)
			first.pages = 600
			if n.crawl(first); !n.remembersRate() {
				t.Fatal("the first night has left no rate")
			}

			fresh := (&nights{t: t}).crawl(nightOf(1, healthy))
			second := n.crawl(nightOf(1, healthy))
			t.Logf("%v after the limit, and %v without memory", second.lastPage, fresh.lastPage)
			wantAllPagesWithin(t, second, fresh.lastPage+2*time.Minute)
			wantAllPagesWithin(t, n.crawl(nightOf(1, healthy)), scaled(fresh.lastPage, 1.05))
		})
	}
}

func TestNights_ATightenedLimitIsLearned(t *testing.T) {
	n := nights{t: t}
	n.crawl(nightOf(0, nginx(4, 5, 503)))
	fresh := (&nights{t: t}).crawl(nightOf(1, nginx(1, 5, 503)))

	second, third := n.crawl(nightOf(1, nginx(1, 5, 503))), n.crawl(nightOf(2, nginx(1, 5, 503)))

	wantAllPagesWithin(t, second, scaled(fresh.lastPage, 1.15))
	wantAllPagesWithin(t, third, scaled(fresh.lastPage, 1.15))
	if 4*second.rejected > 5*fresh.rejected || 4*third.rejected > fresh.rejected {
		t.Errorf("got %d and then %d rejections, and %d without memory", second.rejected, third.rejected, fresh.rejected)
	}
}

func TestNights_RefusedExitsAreTriedLast(t *testing.T) {
	n := nights{t: t}
	first, second := n.crawl(nightOf(0, refusing(1, 3, 5))), n.crawl(nightOf(1, refusing(1, 3, 5)))

	if first.rejected < 3 || second.rejected > 0 {
		t.Errorf("got %d and then %d rejections, want none in the second night", first.rejected, second.rejected)
	}
}

func TestNights_ExitsReturnIfTheirBansHaveEnded(t *testing.T) {
	n := nights{t: t}
	n.crawl(nightOf(0, refusing(1, 2, 3, 4, 5, 6)))

	lastUsed := time.Duration(0)
	night := func() *setup {
		var began time.Time
		used := map[string]bool{}
		s := nightOf(1, func(v *visit) *rejection {
			if began = cmp.Or(began, v.now); !used[v.member()] {
				used[v.member()] = true
				if len(used) == 8 {
					lastUsed = v.now.Sub(began) + 1
				}
			}
			return nil
		})
		s.pageTime, lastUsed = time.Second, 0
		return s
	}

	if n.crawl(night()); lastUsed == 0 || lastUsed > 30*time.Second {
		t.Errorf("the second night has used all exits after %v, want 30s", lastUsed)
	}
	if n.crawl(night()); lastUsed == 0 || lastUsed > 2*time.Second {
		t.Errorf("the third night has used all exits after %v, want that at once", lastUsed)
	}
}

func TestNights_TheOnlyExitsThatWorkMayBeYesterdaysRefusedOnes(t *testing.T) {
	n := nights{t: t}
	n.crawl(nightOf(0, refusing(0, 1, 2, 3)))

	fresh := (&nights{t: t}).crawl(nightOf(1, refusing(4, 5, 6, 7)))
	wantAllPagesWithin(t, n.crawl(nightOf(1, refusing(4, 5, 6, 7))), fresh.lastPage+5*time.Second)
}

func TestNights_ARateFromAnOutageCostsLittleOnce(t *testing.T) {
	for name, trouble := range map[string]model{
		"an outage":   outage(20*time.Second, status(503)),
		"an overload": overload(20*time.Second, status(503)),
	} {
		t.Run(name, func(t *testing.T) {
			fresh := (&nights{t: t}).crawl(nightOf(1, healthy))
			n := nights{t: t}
			n.crawl(nightOf(0, trouble))

			wantAllPagesWithin(t, n.crawl(nightOf(1, healthy)), fresh.lastPage+time.Minute)
			wantAllPagesWithin(t, n.crawl(nightOf(1, healthy)), fresh.lastPage+2*time.Second)
		})
	}
}

// A rate from random rejections would sink with each night, because they come at any rate.
func TestNights_RandomRejectionsRarelyLeaveARate(t *testing.T) {
	for _, code := range []int{503, 429} {
		n, remembered := nights{t: t}, 0
		for night := range 6 {
			s := nightOf(night, nil)
			s.model = byChance(s.random, 0.15, status(code))
			if wantAllPagesWithin(t, n.crawl(s), time.Minute); n.remembersRate() {
				remembered++
			}
		}
		if remembered > 2 {
			t.Errorf("%d by chance has left a rate in %d of 6 nights", code, remembered)
		}
	}
}

func TestNights_RandomRejectionsDoNotRenewALiftedLimit(t *testing.T) {
	tier.Full(t, "it has nine crawls")
	n := nights{t: t}
	n.crawl(nightOf(0, bucket(2, 5, status(503))))

	for night := range 8 {
		s := nightOf(night, nil)
		s.model = byChance(s.random, 0.1, status(503))
		n.crawl(s)
	}
	if n.remembersRate() {
		t.Errorf("the store still has %s", n.stored)
	}
}

func TestNights_UnbanDropsTheMemory(t *testing.T) {
	n := nights{t: t}
	n.crawl(nightOf(0, nginx(2, 5, 503)))
	fresh := (&nights{t: t}).crawl(nightOf(1, healthy))

	r := n.crawl(nightOf(1, healthy), func(w *world) { w.must(w.client.ClearTarget(w.Context(), "", mainHost)) })

	wantAllPagesWithin(t, r, fresh.lastPage+time.Second)
	n.wantNothingStored()
}

func TestNights_AGatewayThatKeepsRunningRemembersToo(t *testing.T) {
	s := nightOf(0, nil)
	var rejections [2]int
	var began time.Time
	limit := nginx(2, 5, 503)
	s.model = func(v *visit) *rejection {
		began = cmp.Or(began, v.now)
		r := limit(v)
		if r != nil {
			rejections[min(v.now.Sub(began)/(10*time.Minute), 1)]++
		}
		return r
	}
	s.pages, s.crawlTime = 2000, 20*time.Minute+20*time.Second
	s.nextRequest = func(_ int, last time.Duration) time.Duration {
		if last > 20*time.Second && last < 20*time.Minute {
			return 20 * time.Minute
		}
		return 0
	}

	if r := (&nights{t: t}).crawl(s); r.delivered < 550 || 4*rejections[1] > rejections[0] {
		t.Errorf("%v; the two crawls have got %v rejections", r, rejections)
	}
}

func TestNights_ANewListKeepsTheRateAndLosesTheRefusals(t *testing.T) {
	n := nights{t: t}
	first := n.crawl(nightOf(0, nginx(2, 5, 503)))
	for i, e := range n.stored {
		n.stored[i].Value = bytes.ReplaceAll(e.Value, []byte("member-"), []byte("gone-"))
	}

	longer := nightOf(1, bucket(2, 5, status(503)))
	longer.members, longer.pages = 16, 600
	r := n.crawl(longer)

	wantAllPagesWithin(t, r, first.lastPage)
	if 2*r.rejected > first.rejected {
		t.Errorf("twice the exits have got %d rejections, after %d in the first night", r.rejected, first.rejected)
	}
}

func TestNights_NoLearningDropsTheMemory(t *testing.T) {
	n := nights{t: t}
	n.crawl(nightOf(0, nginx(2, 5, 503)))
	fresh := (&nights{t: t}).crawl(nightOf(1, healthy))

	s := nightOf(1, healthy)
	s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}, NoLearning: true}

	wantAllPagesWithin(t, n.crawl(s), scaled(fresh.lastPage, 1.05))
	n.wantNothingStored()
}

func TestNights_TheLimitOfOneKeyIsNotRemembered(t *testing.T) {
	n := nights{t: t}
	perKey := limiter.TokenBucket(2, 5)
	s := nightOf(0, when(func(v *visit) bool { return v.key == "limited" && !perKey.Allows(v.key, v.now) }, status(429)))
	s.pages, s.pageTime = 1000, 300*time.Millisecond
	s.personalize = func(client int, req *message.Request) {
		req.Fields = append(req.Fields, message.Field{Name: "X-Api-Key", Value: []string{"limited", "free"}[client%2]})
	}

	if r := n.crawl(s); r.rejected == 0 || n.remembersRate() {
		t.Errorf("%v; stored %s", r, n.stored)
	}
}
