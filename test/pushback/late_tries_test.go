package pushback_test

import (
	"cmp"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// firstLateTries is what the first bad URLs of a crawl cost: two tries for each of eight clients.
const firstLateTries = 2 * 8

// closedAtFirst rejects the visits that it applies to, for the time d from the first of them.
func closedAtFirst(d time.Duration, applies func(*visit) bool, r *rejection) model {
	var began time.Time
	return anOutage.explains(when(func(v *visit) bool {
		if !applies(v) {
			return false
		}
		began = cmp.Or(began, v.now)
		return v.now.Sub(began) < d
	}, r))
}

// amongSmallHosts puts 30 pages of a broad crawl on the main host. Each other host has three, and one
// in ten of those rejects everybody with dead, unless that is nil. It returns how many pages are dead.
func amongSmallHosts(s *setup, main model, dead *rejection) (hopeless int) {
	broadCrawl(s)
	s.listed = true
	s.pages = 330
	small := s.url
	s.url = func(page int) (string, string) {
		if page >= 240 && page < 270 {
			return mainHost, fmt.Sprint("/page/", page)
		}
		return small(page)
	}

	s.model = func(v *visit) *rejection {
		switch {
		case v.host == mainHost:
			return main(v)
		case strings.HasSuffix(v.host, "7.test"):
			return dead
		}
		return nil
	}
	if dead == nil {
		return 0
	}
	return 30
}

func TestLateTries_AHostThatIsClosedForItsFirstSecondLosesNoPage(t *testing.T) {
	beside := func(dead *rejection) func(*setup) bounds {
		return func(s *setup) bounds {
			closed := closedAtFirst(time.Second, func(*visit) bool { return true }, status(429).with("Retry-After", "1"))
			lost := amongSmallHosts(s, closed, dead)
			return bounds{lost: lost, rejected: 4*30 + 6*lost}
		}
	}
	cases{
		"no dead hosts": beside(nil), "hosts with 403": beside(forbidden), "hosts with 429": beside(status(429)),
		"hosts with 503": beside(status(503)), "hosts that are down": beside(refused),
	}.run(t, unchanged)
}

// A new gateway does not know that the host has served, and the other gateways have used up its limit.
func TestLateTries_AHostThatIsMetAtItsLimitLosesNoPage(t *testing.T) {
	with := func(code int) func(*setup) bounds {
		return func(s *setup) bounds {
			s.https = true
			amongSmallHosts(s, closedAtFirst(time.Second, func(*visit) bool { return true }, status(code)), nil)
			return bounds{rejected: 4 * 30}
		}
	}
	cases{"429": with(429), "503": with(503)}.run(t, unchanged)
}

func TestLateTries_ARestartOfOneBackendLosesNoPage(t *testing.T) {
	for _, code := range []int{403, 429, 500, 503} {
		restart := func(firstPage int, d time.Duration) func(*setup) bounds {
			return func(s *setup) bounds {
				listOf(s, 10)
				s.pages = firstPage + 100
				s.pageTime = 300 * time.Millisecond
				s.model = closedAtFirst(d, func(v *visit) bool { return v.page() >= firstPage && oneInTen(v.page()) }, status(code))
				return bounds{rejected: 8 * 12}
			}
		}
		cases{
			fmt.Sprint(code, " for three seconds"):     restart(40, 3*time.Second),
			fmt.Sprint(code, " for five seconds"):      restart(40, 5*time.Second),
			fmt.Sprint(code, " for ten seconds later"): restart(600, 10*time.Second),
		}.run(t, unchanged)
	}
}

// With one connection, a restart rejects only one URL, which looks like one that never works.
func TestLateTries_ARestartLosesNoPageOfASingleConnection(t *testing.T) {
	for name, c := range map[string]struct {
		page  int
		lasts time.Duration
	}{"three seconds": {10, 3 * time.Second}, "ten seconds later": {400, 10 * time.Second}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				listOf(s, 4)
				s.pages, s.clients = c.page+10, 1
				s.model = closedAtFirst(c.lasts, func(v *visit) bool { return v.page() == c.page }, status(500))
				return bounds{rejected: 8}.check
			})
		})
	}
}

// behindACache serves every path that it has served before, whatever its query, and so every control
// request. Each rejection of m then looks like a forbidden URL.
func behindACache(m model) model {
	stored := map[string]bool{"/": true}
	return func(v *visit) *rejection {
		if stored[v.path()] {
			return nil
		}
		r := m(v)
		stored[v.path()] = r == nil
		return r
	}
}

// Late tries do not help if the limit's period is longer than the patience.
func TestLateTries_AShortLimitBehindACacheLosesNoPage(t *testing.T) {
	simulate(t, func(s *setup) check {
		listOf(s, 4)
		s.pages = 120
		s.model = behindACache(window(10, 4*time.Second, false, forbidden))
		return bounds{rejected: 200}.check
	})
}

func TestLateTries_OneForbiddenURLProvokesNoBan(t *testing.T) {
	for name, use := range map[string]func(*setup){
		"four proxies": unchanged,
		"one proxy":    func(s *setup) { s.members = 1 },
		"sessions":     func(s *setup) { s.sessions = true },
	} {
		for _, bad := range []int{0, 150} {
			t.Run(fmt.Sprint(name, ", page ", bad), func(t *testing.T) {
				simulate(t, func(s *setup) check {
					listOf(s, 4)
					use(s)
					s.pages = 160
					s.pageTime = 2 * time.Second // which earns the longest patience
					s.model = jail(5, pages(func(page int) bool { return page == bad }, forbidden))

					bans, jailed := 0, s.model
					s.model = func(v *visit) *rejection {
						r := jailed(v)
						if r == refused {
							bans++
						}
						return r
					}
					return func(r *result) error {
						if bans > 0 {
							return fmt.Errorf("%d requests have met a ban", bans)
						}
						return bounds{lost: 1, rejected: 4}.check(r)
					}
				})
			})
		}
	}
}

func TestLateTries_BadURLsCostALongCrawlLittle(t *testing.T) {
	tier.Full(t, "it crawls 3,000 URLs six times")
	deadHosts := func(r *rejection) func(*setup) {
		return func(s *setup) {
			broadCrawl(s)
			s.pageTime = time.Second
			s.model = when(func(v *visit) bool { return v.page()/3%10 < 3 }, r)
		}
	}

	for name, c := range map[string]struct {
		use                 func(*setup)
		mostTries, mostTime float64
	}{
		"a tenth are forbidden": {func(s *setup) {
			listOf(s, 10)
			s.pageTime = 300 * time.Millisecond
			s.model = pages(oneInTen, forbidden)
		}, 2.5, 1.05},
		"dead hosts with 429":    {deadHosts(status(429)), 2.5, 1.1},
		"dead hosts with an end": {deadHosts(status(429).with("Retry-After", "2")), 2.5, 1.1},
	} {
		t.Run(name, func(t *testing.T) {
			crawl := func(parameters string) *result {
				s := newSetup(0)
				c.use(s)
				s.pages = 3000
				s.parameters = parameters
				return crawlWithGateway(t, *s)
			}

			with, without := crawl(""), crawl(",wait=1") // a second is too short for a late try
			tries := float64(with.rejected) / float64(with.pages-with.delivered)
			slowdown := with.took.Seconds() / without.took.Seconds()
			t.Logf("a bad URL costs %.2f tries, and the crawl takes %.3f times as long", tries, slowdown)
			if tries > c.mostTries || slowdown > c.mostTime || with.delivered < without.delivered {
				t.Errorf("got %v, and without late tries %v", with, without)
			}
		})
	}
}

// Each case has one URL that never works. With late tries, it would take over four seconds.
func TestLateTries_AreLeftOutWhereTheyCouldHarm(t *testing.T) {
	const bad = 30
	withField := func(name, value string) func(*setup) {
		return func(s *setup) {
			s.personalize = func(_ int, req *message.Request) {
				req.Fields = append(req.Fields, message.Field{Name: name, Value: value})
			}
		}
	}
	for name, c := range map[string]struct {
		use       func(*setup)
		rejection *rejection
	}{
		"an expired login": {func(s *setup) { s.cookies = true }, forbidden},
		"credentials":      {withField("Authorization", "Bearer expired"), forbidden},
		"a subresource":    {withField("Sec-Fetch-Dest", "script"), forbidden},
		"a challenge":      {unchanged, challenge},
		"a stated maxTries": {func(s *setup) {
			s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}, MaxTries: 8}
		}, forbidden},
		"a price per request": {func(s *setup) { withUnblocker(s, 0, nil) }, status(http.StatusTooManyRequests)},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				listOf(s, 4)
				s.pages = bad + 1
				c.use(s)
				s.model = pages(func(page int) bool { return page == bad }, c.rejection)
				return func(r *result) error {
					if r.slowest > 4*time.Second {
						return fmt.Errorf("the URL has taken %v", r.slowest)
					}
					return bounds{lost: 1, rejected: 4}.check(r)
				}
			})
		})
	}
}

// Each request is queued for ten seconds, so the longest patience would outlast the client.
func TestLateTries_EndBeforeAClientsTimeoutOf30Seconds(t *testing.T) {
	for _, code := range []int{403, 503} {
		t.Run(strconv.Itoa(code), func(t *testing.T) {
			simulate(t, func(s *setup) check {
				listOf(s, 4)
				s.timeout = 30 * time.Second
				s.clients = 12
				s.pageTime = 2 * time.Second
				s.site = &site.Spec{Namespace: "ns", Name: "shop", Hosts: []string{mainHost}}
				s.site.RateLimit.Total = site.Rate{Count: 1, Seconds: 1}
				s.model = pages(func(page int) bool { return page == 160 }, status(code))
				return func(r *result) error {
					if r.failures["timeout"] > 0 {
						return fmt.Errorf("the client has got no response in %v", r.slowest)
					}
					return bounds{lost: 1, rejected: 10}.check(r)
				}
			})
		})
	}
}

// That is the default timeout of httpx, whose ReadTimeout ends a simple script.
func TestLateTries_OfTheFirstBadURLEndBeforeATimeoutOfFiveSeconds(t *testing.T) {
	for _, code := range []int{403, 500, 503} {
		for _, bad := range []int{10, 100} {
			t.Run(fmt.Sprint(code, " for page ", bad), func(t *testing.T) {
				simulate(t, func(s *setup) check {
					listOf(s, 4)
					s.pages, s.clients, s.timeout = bad+19, 1, 5*time.Second
					s.model = pages(func(page int) bool { return page == bad }, status(code))
					return func(r *result) error {
						if len(r.failures) > 0 {
							return fmt.Errorf("the client has got %v instead of the site's response", r.failures)
						}
						return bounds{lost: 1, rejected: 6}.check(r)
					}
				})
			})
		}
	}
}
