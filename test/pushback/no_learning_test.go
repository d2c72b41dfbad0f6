package pushback_test

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

func withoutLearning(hosts ...string) *site.Spec {
	return &site.Spec{Namespace: "ns", Name: "shop", Hosts: hosts, NoLearning: true}
}

// rejectingAQuarter returns a crawl of a site that sends 429 to a quarter of all requests by chance.
func rejectingAQuarter(seed int) *setup {
	s := newSetup(seed)
	s.listed = true
	s.model = byChance(s.random, 0.25, status(429))
	return s
}

func TestNoLearning_ASiteThatRejectsByChanceIsAboutAsFastAsWithARetryLoop(t *testing.T) {
	for seed := range seedCount() {
		s := rejectingAQuarter(seed)
		s.site = withoutLearning(mainHost)
		ours, learning := crawlWithGateway(t, *s), crawlWithGateway(t, *rejectingAQuarter(seed))

		var loop *result
		inBubble(t, func(t *testing.T) { loop = crawlWithLoop(t.Context(), rejectingAQuarter(seed), s.pages) })
		t.Logf("seed %d: the loop takes %.0f s; without learning: %v; with learning: %v", seed, loop.took.Seconds(), ours, learning)
		if ours.delivered < s.pages || ours.took > loop.took*3/2 || slices.Contains(ours.findings, "limits") {
			t.Errorf("seed %d: %v, and the loop takes %v", seed, ours, loop.took)
		}
	}
}

func TestNoLearning_ATrueLimitWithRetryAfterLosesNoPage(t *testing.T) {
	const block = 10 * time.Second
	for name, change := range map[string]func(*setup){
		"a list":       func(*setup) {},
		"sessions":     func(s *setup) { s.sessions = true },
		"cookies":      func(s *setup) { s.cookies = true },
		"two gateways": func(s *setup) { s.gateways = 2 },
		"one in total": func(s *setup) { s.model = inTotal(s.model) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.listed = true
				s.pages = 120
				s.site = withoutLearning(mainHost)
				s.model = blockFor(20, block, status(429).with("Retry-After", "10"))
				change(s)

				return func(r *result) error {
					// Each block can reject one request of each client and exit, but none that was
					// sent during the stated time.
					most := int(r.took/block+1) * (s.clients + s.members)
					if r.delivered < r.pages || r.rejected > most {
						return fmt.Errorf("want every page, and at most %d rejections", most)
					}
					return nil
				}
			})
		})
	}
}

func TestNoLearning_StatedLimitsStillBind(t *testing.T) {
	s := rejectingAQuarter(0)
	s.pages = 60
	s.site = withoutLearning(mainHost)
	s.site.MaxTries = 3
	s.site.RateLimit.Total, _ = site.ParseRate("2/s")
	s.model = either(pages(oneInTen, status(429).with("Retry-After", "1")), s.model)
	// The auditor checks the rate and the tries.
	if got := crawlWithGateway(t, *s); got.delivered < s.pages*3/4 {
		t.Error(got)
	}
}

func TestNoLearning_ARefusedExitIsNotReplaced(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.site = withoutLearning(mainHost)
		s.model = when(func(v *visit) bool { return v.member() == member(0) }, status(403))
		return func(r *result) error {
			if r.delivered < r.pages || len(r.purchases) > 0 {
				return fmt.Errorf("want all %d pages, and no purchase", r.pages)
			}
			return nil
		}
	})
}

func TestNoLearning_AnEndThatOnePrincipalIsToldCostsNoOtherAPage(t *testing.T) {
	s := newSetup(0)
	s.listed = true
	s.principals = 2
	s.personalize = keyOfParity("X-Api-Key")
	s.site = withoutLearning(mainHost)
	s.model = when(hasFirstKey, status(429).with("Retry-After", "600"))
	if lost, took := besideEachOther(t, s, time.Second, 30, func(*world) {}); lost > 0 || took > time.Second {
		t.Errorf("the other principal has lost %d of 30 pages in %v", lost, took)
	}
}

func TestNoLearning_WhatWasLearnedBeforeSlowsNothing(t *testing.T) {
	limit := func() model { return bucket(0.5, 5, status(429)) }
	for name, prepare := range map[string]func() *setup{
		"a rate": func() *setup {
			s := newSetup(0)
			s.model = limit()
			return s
		},
		"bans": func() *setup {
			s := newSetup(0)
			s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}}
			s.site.RateLimit.Total, _ = site.ParseRate("2/s")
			s.model = when(func(v *visit) bool { return v.member() != member(0) && v.page() > 20 }, status(403))
			return s
		},
		"a limit on a login": func() *setup {
			s := newSetup(0)
			s.personalize = keyOfParity("X-Api-Key")
			onKey := inTotal(limit())
			s.model = func(v *visit) *rejection {
				if !hasFirstKey(v) {
					return nil
				}
				return onKey(v)
			}
			s.pageTime = time.Second
			return s
		},
		"a platform's rate": func() *setup {
			s := newPlatform(0, shopifysField, orders["in turn"])
			s.model = limit()
			return s
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := prepare()
			// The gateway keeps its evidence by Site, so a Site that is added later would start
			// without any.
			if s.site == nil && s.url == nil {
				s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}}
			}

			s.listed = true
			s.pages = 1000
			s.crawlTime = time.Minute

			rejecting, isOver := s.model, new(atomic.Bool)
			s.model = func(v *visit) *rejection {
				if isOver.Load() {
					return nil
				}
				return rejecting(v)
			}

			inBubble(t, func(t *testing.T) {
				w := newWorld(t, *s)
				defer w.stop()
				t.Log(w.crawl())
				isOver.Store(true)
				w.checkSwitchingLearningOff()
			})
		})
	}
}

// checkSwitchingLearningOff turns learning off in the Sites. It then expects the speed of a site
// that has never rejected anything.
func (w *world) checkSwitchingLearningOff() {
	w.site = nil // The auditor must not apply the earlier rate to later requests.
	w.specs.Set(site.NewIndex([]*site.Spec{withoutLearning(mainHost), {Namespace: "ns", Name: "shops", Hosts: []string{site.AnyHost}, NoLearning: true}}))
	sleep(w.Context(), 2*time.Second) // Wait for the next report.

	if cooling, _ := w.ledger.Cooldowns(lease.CooldownQuery{Limit: 100, Keep: func(*fleet.Proxy) bool { return true }}); len(cooling) > 0 {
		w.Errorf("%d exits are still in cooldown", len(cooling))
	}

	const pages = 40
	began := time.Now()
	for page := range pages {
		if w.fetch(0, page) != gotPage {
			w.Errorf("page %d is lost", page)
		}
	}
	if took, most := time.Since(began), pages*(2*w.pageTime); took > most {
		w.Errorf("%d pages have taken %v, want at most %v", pages, took, most)
	}

	paced, err := w.client.PacedTargets(w.Context())
	w.must(err)
	for _, p := range paced {
		if p.LearnedPerExit != "" && p.Platform == "" {
			w.Errorf("the operator still has the learned rate %s", p.LearnedPerExit)
		}
	}
}
