package pushback_test

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// ownPages counts the pages that the site has served to the gateway's own requests.
func (r *result) ownPages() int { return r.requests - r.rejected - r.delivered }

func (r *result) wasTold(words string) bool {
	return slices.ContainsFunc(r.told, func(told statement) bool { return strings.Contains(told.text, words) })
}

func TestABannedAddressOfAListCostsFewRejectionsAndIsReported(t *testing.T) {
	for name, members := range map[string]int{"a long list": 50, "a short list": 8} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				listOf(s, members)
				s.pages = 500
				s.watched = true
				s.model = among(members/2, always(forbidden))
				return func(r *result) error {
					if !r.wasTold("bans addresses") {
						return fmt.Errorf("the user was told %q", r.told)
					}
					return bounds{rejected: s.clients + 3*members/2}.check(r)
				}
			})
		})
	}
}

// The last pages must find the few exits of 200 that have an allowance left. That search is long by
// chance in about one crawl of 50, so all but the rejections are bounded over the seeds together.
func TestControlsLeaveTheAllowancesOfAListToTheCrawl(t *testing.T) {
	var crawls, lost, ownPages int
	var took time.Duration
	simulate(t, func(s *setup) check {
		listOf(s, 200)
		s.pages = withAllowances(s) - 22
		return func(r *result) error {
			crawls++
			lost += r.pages - r.delivered
			ownPages += r.ownPages()
			took += r.took
			return bounds{lost: 1, rejected: 3 * s.members}.check(r)
		}
	})

	if ownPages > 5*crawls {
		t.Errorf("the gateway's own requests got %d pages in %d crawls, want at most five for each", ownPages, crawls)
	}
	if lost > (crawls+1)/2 || took > time.Duration(crawls)*100*time.Second {
		t.Errorf("%d crawls lost %d pages in %v, want at most one loss in two crawls, and 100 s for each", crawls, lost, took)
	}
}

// An exit rests only under certain conditions. Without those, one working exit after another would
// rest at these sites, or the crawl would provoke further rejections.
func TestRestsHarmNoCrawlOfAListThatIsNotBanned(t *testing.T) {
	of := func(members int, m func(*setup) model, b bounds) func(*setup) bounds {
		return func(s *setup) bounds {
			listOf(s, members)
			s.pages = 300
			s.model = m(s)
			return b
		}
	}
	cases{
		"forbidden URLs": of(20, func(*setup) model { return pages(oneInTen, forbidden) }, bounds{lost: 30, rejected: 75 + firstLateTries, took: 45 * time.Second}),
		"chance":         of(20, func(s *setup) model { return byChance(s.random, 0.1, forbidden) }, bounds{lost: 6, rejected: 70, took: 45 * time.Second}),
		"a limit":        of(10, func(*setup) model { return bucket(1, 2, forbidden) }, bounds{rejected: 120, took: 90 * time.Second}),
		"a penalty":      of(10, func(*setup) model { return penalty(2, 10*time.Second, forbidden) }, bounds{rejected: 120, took: 150 * time.Second}),
	}.run(t, unchanged)
}

func TestARestingExitIsUsedAgainWhenItIsNeeded(t *testing.T) {
	simulate(t, func(s *setup) check {
		listOf(s, 10)
		s.pages = 400
		served := 0
		// The first five addresses are banned at first, and the other five later instead.
		s.model = when(func(v *visit) bool {
			served++
			return (v.address < member(5)) == (served < 200)
		}, forbidden)
		return bounds{rejected: 80, took: 45 * time.Second}.check
	})
}

func TestAQuotaForGuestsNeitherStopsNorMovesALogin(t *testing.T) {
	for name, clients := range map[string]int{"one client": 1, "eight clients": 8} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				listOf(s, 10)
				s.clients = clients
				s.cookies = true
				s.sessions = true

				exits := map[string]bool{}
				site := either(guestQuota(4, time.Hour), pages(everyFifth, forbidden))
				s.model = func(v *visit) *rejection {
					exits[v.address] = true
					return site(v)
				}

				return func(r *result) error {
					// A session whose first page is private may still move, because its exit has
					// not worked yet.
					if len(exits) > 2*clients-1 || r.slowest > 20*time.Second {
						return fmt.Errorf("%d exits were used, and a request took %v", len(exits), r.slowest)
					}
					return bounds{lost: 40, rejected: 70 + 30*clients}.check(r)
				}
			})
		})
	}
}

func TestABanIsFoundAlthoughTheGuestsQuotaIsUsedUp(t *testing.T) {
	simulate(t, func(s *setup) check {
		listOf(s, 4)
		s.clients = 1
		s.cookies = true
		s.sessions = true
		s.model = either(quota(130, forbidden), either(guestQuota(4, time.Hour), pages(everyFifth, forbidden)))
		return bounds{lost: 40 + 6, rejected: 200}.check
	})
}

func TestARunOfMissingFilesCostsLittle(t *testing.T) {
	const missing = 15
	for name, spec := range map[string]*site.Spec{"with learning": nil, "without learning": withoutLearning(mainHost)} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				listOf(s, 8)
				s.site = spec
				s.pages = 100
				imagesBehindACache(s, missingFiles(40, missing))
				return bounds{lost: missing, rejected: 4 * missing, took: 30 * time.Second}.check
			})
		})
	}
}

// A file that is served must never count as evidence that an exit works, because a cache serves it
// to a banned address too.
func TestABanBehindACacheOfImagesIsStillFound(t *testing.T) {
	cases{
		"half of a list": func(s *setup) bounds {
			listOf(s, 8)
			imagesBehindACache(s, among(4, quota(5, forbidden)))
			return bounds{lost: 4, rejected: 80, took: time.Minute}
		},
		"a limit": func(s *setup) bounds {
			listOf(s, 4)
			imagesBehindACache(s, perKey(address, 20, 30*time.Second, forbidden, false))
			// About 30 pages are lost. Half of all would be lost if a cached file could show that
			// an exit works.
			return bounds{lost: 50, rejected: 400}
		},
	}.run(t, unchanged)
}

func TestWithoutLearningAHalfBannedListStillGetsFurtherTries(t *testing.T) {
	simulate(t, func(s *setup) check {
		listOf(s, 20)
		s.site = withoutLearning(mainHost)
		s.model = among(10, always(forbidden))
		return bounds{lost: 1, rejected: 400}.check
	})
}

func TestAHeadThatNeverWorksCostsAtMostTwiceTheRequests(t *testing.T) {
	for _, c := range []struct{ code, clients int }{{http.StatusForbidden, 1}, {http.StatusForbidden, 8}, {http.StatusInternalServerError, 1}, {http.StatusInternalServerError, 8}} {
		t.Run(fmt.Sprintf("%d with %d connections", c.code, c.clients), func(t *testing.T) {
			simulate(t, func(s *setup) check {
				listOf(s, 50)
				s.clients = c.clients
				s.pages = 20
				s.headFirst = true
				s.model = withoutHead(status(c.code))
				return func(r *result) error {
					if r.delivered < r.pages || r.requests > 2*2*r.pages {
						return fmt.Errorf("the site has got %d requests for the client's %d", r.requests, 2*r.pages)
					}
					return nil
				}
			})
		})
	}
}

func TestARequestDoesNotWaitForAQueuedControlBesideIdleExits(t *testing.T) {
	simulate(t, func(s *setup) check {
		listOf(s, 200)
		s.pages = 100
		s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}, RateLimit: site.RateLimit{PerExit: site.RateOf(2.0 / 60)}}
		var first string
		// The first exit is rejected before any page has shown that others work, so it gets a
		// control request.
		s.model = when(func(v *visit) bool {
			first = cmp.Or(first, v.address)
			return v.address == first
		}, forbidden)

		return func(r *result) error {
			if r.delivered < r.pages || r.slowest > 10*time.Second {
				return fmt.Errorf("a request has taken %v", r.slowest)
			}
			return nil
		}
	})
}

func TestARunOfForbiddenURLsNamesEveryCause(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*setup)
		words   string
	}{
		"for a login": {func(s *setup) {
			s.cookies = true
			s.model = pages(func(page int) bool { return page >= 20 && page < 25 }, forbidden)
		}, "below /page/ (403), so they may be forbidden, or the login may have expired"},
		"at an object store": {func(s *setup) { imagesBehindACache(s, missingFiles(5, 55)) }, "below /img/ (403), so they may be forbidden or missing"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				listOf(s, 1)
				s.clients = 1
				s.pages = 60
				s.crawlTime = 2 * time.Minute
				s.watched = true
				c.prepare(s)

				return func(r *result) error {
					if !r.wasTold(c.words) || r.wasTold("limits the rate") {
						return fmt.Errorf("the user was told %q", r.told)
					}
					return nil
				}
			})
		})
	}
}

func TestARequestDoesNotWaitForTheControlOfASilentExit(t *testing.T) {
	simulate(t, func(s *setup) check {
		listOf(s, 8)
		s.cookies = true
		s.timeout = time.Minute
		var silent string
		s.model = when(func(v *visit) bool {
			if v.page() != 50 || silent != "" {
				return false
			}
			silent = v.address
			return true
		}, status(http.StatusTooManyRequests))

		s.delay = func(v *visit) time.Duration {
			if v.address == silent && v.cookie == "" {
				return 100 * time.Second
			}
			return 0
		}
		return bounds{rejected: 5}.check
	})
}

// refusesHalfOfTheList refuses five of ten entries from the 10th second until the 90th. It returns
// when each was next served.
func refusesHalfOfTheList(s *setup) (servedAgain map[string]time.Duration) {
	const begins, ends = 10 * time.Second, 90 * time.Second
	listOf(s, 10)
	s.pages = math.MaxInt
	s.crawlTime = ends + time.Minute

	var began time.Time
	servedAgain = map[string]time.Duration{}
	s.model = when(func(v *visit) bool {
		began = cmp.Or(began, v.now)
		age, isAffected := v.now.Sub(began), v.address < member(5)
		if isAffected && age >= ends {
			servedAgain[v.address] = cmp.Or(servedAgain[v.address], age-ends)
		}
		return isAffected && age >= begins && age < ends
	}, forbidden)
	return servedAgain
}

func TestRefusedEntriesReturnSoonOnlyIfMoreExitsWouldShortenTheQueue(t *testing.T) {
	for name, c := range map[string]struct {
		limit              site.RateLimit
		returned, rejected int
	}{
		"a rate for each exit": {site.RateLimit{PerExit: site.Rate{Count: 1, Seconds: 3}}, 5, 55},
		"a total rate":         {site.RateLimit{Total: site.Rate{Count: 1, Seconds: 1}}, 0, 35},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				servedAgain := refusesHalfOfTheList(s)
				s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}, RateLimit: c.limit}
				return func(r *result) error {
					if len(servedAgain) < c.returned || r.rejected > c.rejected {
						return fmt.Errorf("entries were served again after %v, want %d and at most %d rejections", servedAgain, c.returned, c.rejected)
					}
					t.Log(servedAgain)
					return nil
				}
			})
		})
	}
}
