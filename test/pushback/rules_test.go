package pushback_test

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/test/limiter"
)

var varnish = status(403).with("Retry-After", "5")

// among applies m to the members of the pool or list whose numbers are below n.
func among(n int, m model) model {
	return func(v *visit) *rejection {
		if number, err := strconv.Atoi(strings.TrimPrefix(v.address, "member-")); err == nil && number < n {
			return m(v)
		}
		return nil
	}
}

// perKey accepts n requests of each key in a period. With announce, it adds a Retry-After to its
// rejections.
func perKey(key func(*visit) string, n int, period time.Duration, r *rejection, announce bool) model {
	l := limiter.FixedWindow(float64(n)/period.Seconds(), period.Seconds(), 0)
	return func(v *visit) *rejection {
		if key(v) == "" {
			return nil
		}
		switch left := l.Take(key(v), 0, v.now); {
		case left == 0:
			return nil
		case announce:
			return r.with("Retry-After", fmt.Sprint(math.Ceil(left.Seconds())))
		}
		return r
	}
}

func address(v *visit) string { return v.address }
func cookie(v *visit) string  { return v.cookie }
func anybody(*visit) string   { return "anybody" }

func listOfTwenty(s *setup) {
	s.listed = true
	s.members = 20
	s.pages = 1000
}

// fullSpeed returns the time limit for a crawl that rejections must not slow down. That is a quarter
// more than the clients need without any rejection, plus ten seconds for the gateway to learn what
// the site does.
func (s *setup) fullSpeed() time.Duration {
	return time.Duration(s.pages/s.clients)*(s.roundTrip+s.pageTime)*5/4 + 10*time.Second
}

func TestNoRequestWaitsBesideAnExitThatWorks(t *testing.T) {
	mostExitsGet := func(r *rejection) func(*setup) bounds {
		return func(s *setup) bounds {
			s.model = among(16, always(r))
			return bounds{rejected: 16 * 10, took: s.fullSpeed()}
		}
	}
	cases{
		"most exits get 403": mostExitsGet(status(403)),
		"most exits get 429": mostExitsGet(status(429)),
		"most exits get 503": mostExitsGet(status(503)),
		"two exits are limited": func(s *setup) bounds {
			s.model = among(2, bucket(0.5, 2, status(429)))
			return bounds{rejected: 60, took: s.fullSpeed()}
		},
	}.run(t, listOfTwenty)
}

func TestALoneClientFindsTheExitsThatWork(t *testing.T) {
	cases{"503": func(s *setup) bounds {
		s.clients = 1
		s.pages = 50
		s.model = among(18, always(status(503)))
		return bounds{rejected: 200}
	}}.run(t, listOfTwenty)
}

func TestASiteIsNotSaidToBeBackBecauseItServesANewExit(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.listed = true
		s.vendor = true
		s.clients = 1
		s.pages = 30*s.members + 5
		s.afterwards = 27 * time.Second
		s.model = perKey(address, 30, 24*time.Hour, status(403), false)
		return func(r *result) error {
			if slices.Contains(r.findings, "recovered") {
				return errors.New("want no recovery")
			}
			return nil
		}
	})
}

func TestASiteIsNotCalledDownWhileAnExitWorks(t *testing.T) {
	simulate(t, func(s *setup) check {
		listOfTwenty(s)
		s.afterwards = 5 * time.Second
		s.model = among(16, always(status(503)))
		return func(r *result) error {
			if slices.Contains(r.findings, "down") {
				return errors.New("want no outage")
			}
			return nil
		}
	})
}

func TestARateThatDoesNotHelpIsUndone(t *testing.T) {
	with := func(share float64, r *rejection, slower int) func(*setup) bounds {
		return func(s *setup) bounds {
			s.pages = 2000
			s.model = byChance(s.random, share, r)
			return bounds{rejected: int(1.6 * share * 2000), took: time.Duration(slower)*s.fullSpeed() + 30*time.Second}
		}
	}
	cases{
		"one 429 in 20":             with(0.05, status(429), 1),
		"one 429 with an end in 20": with(0.05, status(429).with("Retry-After", "1"), 2),
		"one 502 in four":           with(0.25, status(502), 4),
	}.run(t, listOfTwenty)
}

func TestThePausesOfARequestGrowAlthoughRetryAfterDoesNot(t *testing.T) {
	with := func(exits int, parameters string) func(*setup) bounds {
		return func(s *setup) bounds {
			s.listed = true
			s.members = exits
			s.clients = 1
			s.pages = 2
			s.parameters = ",wait=40" + parameters
			visits := 0
			s.model = when(func(*visit) bool {
				visits++
				return visits > 1
			}, status(429).with("Retry-After", "1"))
			return bounds{lost: 1, rejected: 4 * 4} // obeying only the site would give 40 for each exit
		}
	}
	cases{"rotating": with(4, ""), "through one exit": with(1, ""), "in a session": with(4, ",session=s")}.run(t, unchanged)
}

func TestOutagesThatComeAtAnyRateLeaveNoRate(t *testing.T) {
	flaps := func(up, down time.Duration, r *rejection) func(*setup) bounds {
		return func(s *setup) bounds {
			var began time.Time
			s.pageTime = 200 * time.Millisecond
			s.pages = 2000
			s.model = when(func(v *visit) bool {
				began = cmp.Or(began, v.now)
				return v.now.Sub(began)%(up+down) > up
			}, r)

			whileUp := seconds(s.fullSpeed().Seconds() * (up + down).Seconds() / up.Seconds())
			return bounds{rejected: s.pages / 2, took: whileUp*3/2 + 30*time.Second}
		}
	}
	cases{
		"503 half of the time":   flaps(5*time.Second, 5*time.Second, status(503)),
		"502 now and then":       flaps(17*time.Second, 3*time.Second, status(502)),
		"a restart every minute": flaps(50*time.Second, 10*time.Second, refused),
	}.run(t, unchanged)
}

func TestAURLThatIsAlwaysLimitedIsGivenBack(t *testing.T) {
	with := func(r *rejection) func(*setup) bounds {
		return func(s *setup) bounds {
			s.model = pages(func(page int) bool { return page%100 == 57 }, r)
			return bounds{lost: 10, rejected: 10 * 8, took: s.fullSpeed() + 10*time.Second}
		}
	}
	cases{"429": with(status(429)), "429 with an end": with(status(429).with("Retry-After", "1"))}.run(t, listOfTwenty)
}

// The control request after each forbidden URL is rejected by the limit. The gateway must not conclude
// from that that the URL may work. A crawl has 160 to 300 rejections, depending on how many of these
// URLs coincide with an attempt at a higher rate. With that wrong conclusion, it has over 600.
func TestForbiddenURLsUnderATightLimitAreGivenBack(t *testing.T) {
	cases{"403": func(s *setup) bounds {
		s.listed = true
		s.members = 50
		s.clients = 4
		s.model = either(perKey(address, 1, 5*time.Second, status(429), true), pages(oneInTen, status(403)))
		return bounds{lost: s.pages / 10, rejected: 450, took: 5 * time.Minute}
	}}.run(t, unchanged)
}

func TestALimitOnALoginCostsNoPageAndNoMoney(t *testing.T) {
	for name, r := range map[string]*rejection{"403": status(403), "429": status(429), "503": status(503)} {
		for _, announce := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " announces ", announce), func(t *testing.T) {
				simulate(t, func(s *setup) check {
					s.cookies = true
					s.vendor = true
					s.pages = 240
					s.model = perKey(cookie, 60, 30*time.Second, r, announce)
					return func(r *result) error {
						if r.vendorPages > 0 {
							return errors.New("want none through the vendor")
						}
						return bounds{rejected: 200, took: 3 * time.Minute}.check(r)
					}
				})
			})
		}
	}
}

func TestFewFastClientsGetEveryPageUnderAShortLimitOnTheirLogin(t *testing.T) {
	with := func(clients int) func(*setup) bounds {
		return func(s *setup) bounds {
			s.cookies = true
			s.clients = clients
			s.roundTrip = 2 * time.Millisecond
			s.pageTime = 5 * time.Millisecond
			rate := s.between(4, 20)
			s.model = perKey(cookie, rate, time.Second, status(429), false)
			return bounds{rejected: s.pages / 2, took: s.atRate(float64(rate))}
		}
	}
	cases{"one": with(1), "two": with(2), "three": with(3)}.run(t, unchanged)
}

func TestALimitOnALoginHoldsNoOtherRequest(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.pages = 1000
		s.cookieEvery = 200
		s.model = perKey(cookie, 1, time.Minute, status(429), true)
		served := 0
		s.model = either(s.model, func(v *visit) *rejection {
			if v.cookie == "" && v.page() >= 0 && time.Since(bubbleStart) < 2*s.fullSpeed() {
				served++
			}
			return nil
		})
		return func(*result) error {
			if served < 995 {
				return fmt.Errorf("%d pages without the cookie came in time", served)
			}
			return nil
		}
	})
}

// bubbleStart is the time at which each simulation begins.
var bubbleStart = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC)

func TestABanIsFoundWhateverItsStatus(t *testing.T) {
	slowBanWith := func(r *rejection) func(*setup) bounds {
		return func(s *setup) bounds {
			b := banWith(r, bare)(s)
			b.rejected *= 2 // each exit is tested for 90 seconds
			return b
		}
	}
	cases{"429": slowBanWith(status(429)), "503": slowBanWith(status(503)), "Varnish": banWith(varnish, bare)}.run(t, patient)
}

func TestURLsThatVarnishForbidsPauseNothing(t *testing.T) {
	cases{"one in ten": func(s *setup) bounds {
		s.model = pages(oneInTen, varnish)
		return bounds{lost: 20, rejected: 20 * 4, took: s.atRate(unlimited)}
	}}.run(t, unchanged)
}

func TestALimitOnSomethingElseBuysOnlyATrial(t *testing.T) {
	cases{"100 a minute for each User-Agent": func(s *setup) bounds {
		s.pages = 400
		s.model = perKey(anybody, 100, time.Minute, status(403), false)
		return bounds{rejected: 200, bought: 1, took: 6 * time.Minute}
	}}.run(t, unchanged)
}

func TestAStatedEndIsTakenAtItsWord(t *testing.T) {
	for name, r := range map[string]*rejection{"429": status(429), "403 with a used-up quota": status(403).with("X-RateLimit-Remaining", "0")} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.pages = 600
				quota, early := perKey(address, 100, 15*time.Minute, r, true), 0
				s.model = func(v *visit) *rejection {
					r := quota(v)
					if since := v.now.Sub(bubbleStart); since > time.Minute && since < 15*time.Minute {
						early++
					}
					return r
				}

				return func(r *result) error {
					if early > 3 {
						return fmt.Errorf("%d requests have tested the end, want one in five minutes", early)
					}
					// Each client gives up one page after each wait of 170 seconds.
					return bounds{lost: 8 * 5, rejected: 30, took: 45 * time.Minute}.check(r)
				}
			})
		})
	}
}

// After each stated end, other exits use up what the site allows, so that the end seems false for
// most exits.
func TestATrueEndOfALimitOnAllExitsTogetherBuysNothing(t *testing.T) {
	for _, code := range []int{403, 429} {
		t.Run(fmt.Sprint(code), func(t *testing.T) {
			simulate(t, func(s *setup) check {
				patient(s)
				s.members = 50
				s.pages = 40

				limit := limiter.FixedWindow(2, 1, 10)
				s.model = func(v *visit) *rejection {
					if left := limit.Take("", 0, v.now); left > 0 {
						return status(code).with("Retry-After", fmt.Sprint(math.Ceil(left.Seconds())))
					}
					return nil
				}

				return func(r *result) error {
					if len(r.purchases) > 0 || r.delivered < r.pages {
						return errors.New("want every page, and no purchase")
					}
					return nil
				}
			})
		})
	}
}

func TestAFalseEndIsFoundOutWithinFiveMinutes(t *testing.T) {
	cases{"50 minutes": func(s *setup) bounds {
		s.model = outage(time.Minute, status(429).with("Retry-After", "3000"))
		return bounds{lost: 8, rejected: 30, took: 8 * time.Minute}
	}}.run(t, unchanged)
}

func TestAnEndBeyondAnyQuotaIsIgnored(t *testing.T) {
	for name, r := range map[string]*rejection{
		"a Unix time in Retry-After": status(429).with("Retry-After", "1767614420"),
		"a reset in the year 2100":   status(429).with("X-RateLimit-Reset", "4102444800"),
	} {
		cases{name: func(s *setup) bounds {
			s.model = perKey(address, 10, 4*time.Second, r, false)
			return bounds{rejected: 80, took: s.atRate(10)}
		}}.run(t, unchanged)
	}
}

func TestASiteThatLiesAboutItsEndDelaysNoOtherSite(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.otherHostEvery = 2
		s.model = when(func(v *visit) bool { return v.host == "shop.test" && time.Since(bubbleStart) > s.roundTrip+s.pageTime }, status(429).with("Retry-After", "3000"))
		return bounds{lost: 100, rejected: 30, took: s.fullSpeed()}.check
	})
}
