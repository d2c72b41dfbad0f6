package pushback_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

func TestAFrozenExitDoesNotStopAPacedCrawl(t *testing.T) {
	t.Run("with second tries", func(t *testing.T) { freezeOneExit(t, nil) })
	t.Run("with a key, and so without them", func(t *testing.T) { freezeOneExit(t, keyInField) })
}

func freezeOneExit(t *testing.T, personalize func(int, *message.Request)) {
	simulate(t, func(s *setup) check {
		s.personalize = personalize
		s.listed = true
		s.pages = 600
		rate, freezesAt := float64(s.between(2, 4)), s.between(100, 200)
		limit := bucket(rate, 1, status(429))

		var (
			newest     int
			askedAt    time.Time
			standstill time.Duration
		)
		s.model = func(v *visit) *rejection {
			frozen := newest >= freezesAt
			if v.page() > newest {
				if frozen {
					standstill = max(standstill, v.now.Sub(askedAt))
				}
				newest = v.page()
				askedAt = v.now
			}
			if frozen && v.address == member(0) {
				return dropped
			}
			return limit(v)
		}

		return func(r *result) error {
			if standstill > 5*time.Second {
				return fmt.Errorf("the site got no new request for %v of simulated time", standstill)
			}
			return bounds{rejected: 100, took: s.atRate(3 * rate)}.check(r)
		}
	})
}

// A second try overtakes each request that tests such an exit, so no request shows that the exit
// has frozen.
func TestAnExitThatFreezesDuringItsPauseIsNoticed(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.listed = true
		s.pages = 600
		limit := bucket(3, 1, status(429))
		frozen := false
		s.model = func(v *visit) *rejection {
			if v.address != member(0) {
				return limit(v)
			}
			if frozen {
				return dropped
			}
			r := limit(v)
			frozen = r != nil && v.page() >= 50
			return r
		}

		return func(r *result) error {
			if !slices.Contains(r.findings, "firewalls") {
				return errors.New("the frozen exit was not noticed")
			}
			return bounds{rejected: 100}.check(r)
		}
	})
}

func TestWaitingForAFrozenExitIsNoOutageOfTheSite(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.listed = true
		s.clients = 1
		served := s.between(3, 6)
		s.pages = s.members * (served + 2) // the crawl ends before a ban would hide the finding
		s.model = among(1, quota(served, refused.after(5*time.Second)))
		return func(r *result) error {
			if r.delivered < r.pages || slices.Contains(r.findings, "recovered") {
				return errors.New("want every page and no recovery")
			}
			return nil
		}
	})
}
