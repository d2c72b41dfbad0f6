package providertest

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"time"

	"go.uber.org/goleak"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

const (
	// many is the number of consecutive health checks that the test lets time out. piled is how
	// many goroutines may remain afterwards for each part of the backend. It is not zero, because a
	// connection may keep a bounded number of unanswered requests.
	many  = 150
	piled = 80
)

// checkEndRules returns the rules about goroutine leaks, and about health checks during and after Close.
func checkEndRules() []CheckRule {
	return []CheckRule{
		{"check-leaves-no-goroutines",
			"Of many checks side by side, and a provider that is closed after them, no goroutine is left.",
			func(s *checkSuite) {
				before := goleak.IgnoreCurrent()
				c := s.checker()
				restore := func() {}
				if s.with.Hang != nil {
					restore = s.hangAll()
				}

				var wg sync.WaitGroup
				for i := range 40 {
					wg.Go(func() {
						ctx, cancel := context.WithTimeout(s.ctx, time.Duration(i%4)*short/4)
						defer cancel()
						if a := s.ask(ctx, c, s.env.Limit); a.late {
							s.Errorf("a check has not come back after %s", a.took)
						}
					})
				}

				wg.Wait()
				restore()
				s.check(c)
				shut(c)
				s.settled(func() error { return goleak.Find(before) })
			}},
		{"check-does-not-pile-up",
			"Checks of a target that hangs for long do not keep more and more goroutines.",
			func(s *checkSuite) {
				s.need(s.with.Hang != nil, "Hang")
				c := s.checker()
				s.Cleanup(s.hangAll())
				before := runtime.NumGoroutine()

				for range many {
					ctx, cancel := context.WithTimeout(s.ctx, short/20)
					a := s.ask(ctx, c, s.env.Limit)
					cancel()
					if a.late {
						s.Fatalf("a check has not come back after %s", a.took)
					}
				}

				s.settled(func() error {
					if now := runtime.NumGoroutine(); now > before+piled*len(s.with.Targets) {
						return fmt.Errorf("%d goroutines have become %d", before, now)
					}
					return nil
				})
			}},
		{"check-survives-close",
			"A check after Close, and one that Close comes across, returns soon, without a panic and with every target.",
			func(s *checkSuite) {
				c := s.checker()
				s.check(c)
				var wg sync.WaitGroup
				for range 8 {
					wg.Go(func() { s.expectBack("beside Close", c) })
				}
				shut(c)
				wg.Wait()
				s.expectBack("after Close", c)
				s.expectBack("after Close of a provider that was never used", func() provider.Checker {
					fresh := s.checker()
					shut(fresh)
					return fresh
				}())
			}},
	}
}

// settled polls f until it returns nil, and fails the test if that takes longer than Env.Limit.
func (s *checkSuite) settled(f func() error) {
	s.Helper()
	var err error
	for began := time.Now(); time.Since(began) < s.env.Limit; {
		if err = f(); err == nil {
			return
		}

		pause := time.NewTimer(10 * time.Millisecond)
		select {
		case <-pause.C:
		case <-s.ctx.Done():
		}
		pause.Stop()
	}
	s.Errorf("%v", err)
}

func (s *checkSuite) expectBack(when string, c provider.Checker) {
	s.Helper()
	if a := s.ask(s.ctx, c, s.env.Limit); a.late || len(a.statuses) != len(s.with.Targets) {
		s.Errorf("%s: after %s %d targets, want %d", when, a.took, len(a.statuses), len(s.with.Targets))
	}
}
