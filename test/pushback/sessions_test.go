package pushback_test

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

func TestSessions_StayOnTheirExitsThroughRefusedConnections(t *testing.T) {
	simulate(t, func(s *setup) check {
		profile := flakyproxy.Datacenter()
		profile.Refused = 0.1
		s.flaky = &flakyExits{Profile: profile, seed: uint64(s.seed)}
		s.sessionPerPage = true // each page needs a new connection
		s.pages = 100
		s.vendor = true
		s.model = func(*visit) *rejection { return nil }
		return func(r *result) error {
			if r.delivered < r.pages || r.vendorPages > 1 {
				return errors.New("want every page, and hardly any through the vendor")
			}
			return nil
		}
	})
}

func TestSessions_NewOnesPassOverSlowExitsButUseHalfOfAll(t *testing.T) {
	for slow, wantUsed := range map[int]int{2: 6, 5: 4} {
		t.Run(fmt.Sprint(slow, " of 8 are slow"), func(t *testing.T) {
			simulate(t, func(s *setup) check {
				const warmUp = 160
				used := map[string]bool{}
				s.members = 8
				s.pages = 240
				s.sessionPerPage = true

				s.model = func(v *visit) *rejection {
					var page int
					if fmt.Sscanf(v.url, "/page/%d", &page); page >= warmUp && !strings.Contains(v.url, "?") {
						used[v.address] = true
					}
					return nil
				}
				s.delay = func(v *visit) time.Duration {
					if v.address < member(slow) {
						return 1200 * time.Millisecond
					}
					return 0
				}

				return func(*result) error {
					if len(used) != wantUsed {
						return fmt.Errorf("the last sessions have used %v, want %d exits", used, wantUsed)
					}
					return nil
				}
			})
		})
	}
}

// The response that reports a move can arrive after its client has left. The auditor checks that
// the next response then reports the move.
func TestSessions_AreToldOfAMoveForARequestThatTheirClientHasGivenUp(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.sessions = true
		s.members = 20
		s.clients = 16
		s.pages = 60
		s.timeout = 10 * time.Second
		s.robots = "User-agent: *\nCrawl-delay: 1\n"

		s.model = func(v *visit) *rejection {
			if v.address < member(3) {
				return status(http.StatusTooManyRequests)
			}
			return nil
		}

		return func(r *result) error {
			if r.failures["timeout"] == 0 {
				return errors.New("want some requests that their clients give up")
			}
			return nil
		}
	})
}

// All tries of a session's request use one exit. The control request after them can get the
// bucket's next token, so that the URL seems to be the cause.
func TestSessions_LoseNoPageWhenTheyFirstEmptyASlowBucket(t *testing.T) {
	for refill := time.Second; refill < 3*time.Second; refill += 50 * time.Millisecond {
		t.Run(fmt.Sprint("a token every ", refill), func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.sessions = true
				s.clients = 1
				s.pages = 20
				s.model = bucket(1/refill.Seconds(), 10, status(http.StatusServiceUnavailable))
				return bounds{rejected: 60}.check
			})
		})
	}
}

// The limit is real when the URL first fails. After that, the session has no other request that
// could show that its exit works again.
func TestSessions_AreNotKeptPausedByAURLThatAlwaysLooksLimited(t *testing.T) {
	simulate(t, func(s *setup) check {
		unavailable := status(http.StatusServiceUnavailable)
		s.sessions = true
		s.clients = 1
		s.pages = 8
		s.roundTrip = 4 * time.Millisecond
		s.site = shopWith(func(spec *site.Spec) { spec.MaxTries = 3 })
		s.model = either(bucket(0.5, 5, unavailable), pages(oneInTen, unavailable))
		return bounds{lost: 1, rejected: 20, took: time.Minute}.check
	})
}
