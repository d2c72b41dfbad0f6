package pushback_test

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
	"time"
)

// bounds are the limits that a crawl must stay within. A took of 0 is not checked.
type bounds struct {
	// lost counts the pages that cannot be fetched, or that the crawl may miss.
	lost, rejected, bought int
	took                   time.Duration
}

func (b bounds) check(r *result) error {
	if r.delivered < r.pages-b.lost || r.rejected > b.rejected || len(r.purchases) > b.bought || b.took > 0 && r.took > b.took {
		return fmt.Errorf("want at most %+v", b)
	}
	return nil
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

const unlimited = math.MaxFloat64

// atRate returns the time that a crawl may take at a site which serves rate pages a second. That is
// three times the minimum, plus half a minute for the gateway to learn the rate.
func (s *setup) atRate(rate float64) time.Duration {
	rate = min(rate, 8/(s.roundTrip+s.pageTime).Seconds())
	return seconds(3*float64(s.pages)/rate + 30)
}

type cases map[string]func(*setup) bounds

func (all cases) run(t *testing.T, change func(*setup)) {
	for _, name := range slices.Sorted(maps.Keys(all)) {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				change(s)
				return all[name](s).check
			})
		})
	}
}

func unchanged(*setup) {}

func bucketWith(burst int, r *rejection) func(*setup) bounds {
	return func(s *setup) bounds {
		rate := float64(s.between(2, 10))
		s.model = bucket(rate, float64(s.between(burst/2, burst)), r)
		return bounds{rejected: 80, took: s.atRate(4 * rate)}
	}
}

func slowBucketWith(r *rejection) func(*setup) bounds {
	return func(s *setup) bounds {
		rate := float64(s.between(20, 60)) / 60
		s.model = bucket(rate, float64(s.between(10, 20)), r)
		return bounds{rejected: 150, took: s.atRate(4 * rate)}
	}
}

func oneConnectionWith(r *rejection) func(*setup) bounds {
	return func(s *setup) bounds {
		s.pageTime = time.Duration(s.between(50, 400)) * time.Millisecond
		s.model = connections(1, r)
		return bounds{rejected: 80, took: s.atRate(4 / (s.pageTime + s.roundTrip).Seconds())}
	}
}

func windowWith(r *rejection) func(*setup) bounds {
	return func(s *setup) bounds {
		n, period := s.between(15, 30), s.between(5, 10)
		s.model = window(n, seconds(float64(period)), true, r)
		return bounds{rejected: 80, took: s.atRate(float64(4*n)/float64(period)) + 6*r.delay}
	}
}

var limits = cases{
	"a bucket with 503":       bucketWith(12, status(503)),
	"a bucket with 403":       bucketWith(12, status(403)),
	"a bucket that closes":    bucketWith(12, closed),
	"no burst with 429":       bucketWith(0, status(429)),
	"no burst with 503":       bucketWith(0, status(503)),
	"no burst with 403":       bucketWith(0, status(403)),
	"one connection with 503": oneConnectionWith(status(503)),
	"one connection with 429": oneConnectionWith(status(429)),
	"a window with 429":       windowWith(status(429)),
	"a window with 403":       windowWith(status(403)),
	"a window with a tarpit":  windowWith(status(500).after(5 * time.Second)),
	"a block that requests renew": func(s *setup) bounds {
		n := s.between(2, 4)
		s.model = penalty(n, 10*time.Second, status(403))
		return bounds{rejected: 45, took: 200 * time.Second}
	},
	"a slow bucket with 429": slowBucketWith(status(429)),
	"a slow bucket with 503": slowBucketWith(status(503)),
	"403 after too many 429": func(s *setup) bounds {
		s.model = escalate(3, 30*time.Second, window(s.between(15, 30), 10*time.Second, true, status(429)))
		return bounds{rejected: 120, took: 240 * time.Second}
	},
	"a bucket for everybody": func(s *setup) bounds {
		rate := float64(s.between(5, 20))
		s.model = inTotal(bucket(rate, 10, status(503)))
		return bounds{rejected: 80, took: s.atRate(rate)}
	},
	"a few workers": func(s *setup) bounds {
		n := s.between(2, 4)
		s.pageTime = 200 * time.Millisecond
		s.model = inTotal(connections(n, status(502)))
		return bounds{rejected: 80, took: s.atRate(float64(n) / s.pageTime.Seconds())}
	},
}

func TestALimitLosesNoPageAndBuysNothing(t *testing.T) { limits.run(t, unchanged) }

func outageWith(r *rejection) func(*setup) bounds {
	return func(s *setup) bounds {
		s.model = outage(20*time.Second, r)
		return bounds{rejected: 80, took: s.atRate(unlimited) + 5*time.Second}
	}
}

var outages = cases{
	"503":                  outageWith(status(503)),
	"503 with Retry-After": outageWith(status(503).with("Retry-After", "20")),
	"a restart":            outageWith(refused),
}

func TestAnOutageLosesNoPageAndTeachesNoRate(t *testing.T) { outages.run(t, unchanged) }

// banWith returns a case in which the site bans each exit with r after 30 to 50 pages. It allows
// one purchase for each exit that is used up.
func banWith(r *rejection, wrap func(model) model) func(*setup) bounds {
	return func(s *setup) bounds {
		n := s.between(30, 50)
		s.pages = 300
		s.model = wrap(quota(n, r))
		usedUp := s.pages/(n-3) + 1
		return bounds{rejected: 40 + 12*usedUp, bought: usedUp}
	}
}

func bare(m model) model { return m }

var bans = cases{
	"403":                banWith(status(403), bare),
	"403 behind a cache": banWith(status(403), cached),
	"a challenge":        banWith(challenge, bare),
	"a redirect":         banWith(status(302).with("Location", "/sorry/index"), bare),
	"a firewall rejects": banWith(refused, bare),
	"a firewall drops":   banWith(dropped, bare),
}

func patient(s *setup) { s.parameters += ",wait=300" }

func TestABanLosesNoPageAndBuysOnlyWhatIsUsedUp(t *testing.T) { bans.run(t, patient) }

// The first requests are refused before there is enough evidence to tell a cache from a site that
// rejects the control's parameter.
func TestABanBehindACacheLosesNoPageOfASlowCrawl(t *testing.T) {
	cases{"403": bans["403 behind a cache"]}.run(t, func(s *setup) {
		patient(s)
		s.clients = 3
		s.members = 2
	})
}

func TestCookiesChangeNothingAboutABan(t *testing.T) {
	cases{"403": bans["403"]}.run(t, func(s *setup) {
		patient(s)
		s.cookies = true
	})
}

// A request with a key gets no second try. Only the check of its silent exit can therefore find the
// firewall before the client leaves.
func TestAFirewallThatDropsLosesNoPageOfACrawlWithAKey(t *testing.T) {
	cases{"drops": bans["a firewall drops"]}.run(t, func(s *setup) {
		patient(s)
		s.timeout = 3 * time.Minute
		s.personalize = keyInField
	})
}

func oneInTen(page int) bool { return page%10 == 7 }

func TestFailuresOfURLsAndOfChanceSlowNothingDown(t *testing.T) {
	with := func(lost int, m func(*setup) model) func(*setup) bounds {
		return func(s *setup) bounds {
			s.pages = 1000
			s.model = m(s)
			return bounds{lost: lost, rejected: 60 + 5*lost, took: s.atRate(unlimited)}
		}
	}
	cases{
		"forbidden URLs":                with(100, func(*setup) model { return pages(oneInTen, status(403)) }),
		"forbidden URLs behind a cache": with(100, func(*setup) model { return cached(pages(oneInTen, status(403))) }),
		"the first URLs are forbidden":  with(40, func(*setup) model { return pages(func(page int) bool { return page < 40 }, status(403)) }),
		"a random 403":                  with(2, func(s *setup) model { return byChance(s.random, 0.01, status(403)) }),
		"broken URLs and a random 502": with(101, func(s *setup) model {
			return either(pages(oneInTen, status(500)), byChance(s.random, 0.05, status(502)))
		}),
	}.run(t, unchanged)
}

var someOfEach = cases{
	"a bucket with 503": limits["a bucket with 503"], "a bucket with 403": limits["a bucket with 403"], "a window with 403": limits["a window with 403"],
	"a block that requests renew": limits["a block that requests renew"], "a restart": outages["a restart"],
	"a ban": bans["403"], "a firewall": bans["a firewall rejects"],
}

func TestTwoGatewaysDoAsWell(t *testing.T) {
	for _, name := range slices.Sorted(maps.Keys(someOfEach)) {
		cases{name: func(s *setup) bounds {
			b := someOfEach[name](s)
			b.took += b.took / 2
			b.rejected *= 2 // Each gateway learns separately what a status means.
			return b
		}}.run(t, func(s *setup) {
			patient(s)
			s.gateways = 2
		})
	}
}

func TestSessionsDoAsWell(t *testing.T) {
	someOfEach.run(t, func(s *setup) {
		patient(s)
		s.sessions = true
	})
}

func TestABriefBlockDoesNotReachThePaidTier(t *testing.T) {
	for _, name := range []string{"a bucket with 503", "a bucket with 403", "a window with 403", "a restart"} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.vendor = true
				b := someOfEach[name](s)
				return func(r *result) error {
					if r.vendorPages > 0 {
						return errors.New("want none through the vendor")
					}
					return b.check(r)
				}
			})
		})
	}
}

// The refusals of a limit on connections arrive before the first page does, so that they look like
// a block of the whole pool.
func TestALimitOnConnectionsDoesNotReachThePaidTier(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.vendor = true
		s.clients = 32
		s.pages = 100
		s.pageTime = time.Duration(s.between(300, 3000)) * time.Millisecond
		s.model = connections(s.between(1, 3), status(403))
		return func(r *result) error {
			if r.vendorPages > 0 || r.delivered < r.pages {
				return errors.New("want every page, and none through the vendor")
			}
			return nil
		}
	})
}

func TestAVendorAloneGetsEveryPage(t *testing.T) {
	cases{
		"a ban": bans["403"], "a firewall": bans["a firewall rejects"], "a restart": outages["a restart"],
		"a limit for everybody": func(s *setup) bounds {
			b := limits["a bucket for everybody"](s)
			b.rejected *= 2 // twice as many IDs are in use as a pool has members
			return b
		},
	}.run(t, func(s *setup) {
		s.vendor = true
		s.members = 0
	})
}

func TestForbiddenURLsCostAVendorLessThanHalfAsMuchAsPages(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.vendor = true
		s.members = 0
		s.model = pages(oneInTen, status(403))
		return func(r *result) error {
			if wasted := r.vendorBytes - 180*(pageBytes+headBytes); r.delivered != 180 || wasted > 10*pageBytes {
				return fmt.Errorf("20 forbidden URLs have cost %d bytes", wasted)
			}
			return nil
		}
	})
}

func TestAddressesThatAreBannedFromTheStartAreReplacedToo(t *testing.T) {
	simulate(t, func(s *setup) check {
		patient(s)
		s.pages = 400
		dirty := when(func(v *visit) bool { return v.address == "member-1" || v.address == "member-5" }, status(403))
		s.model = either(dirty, quota(80, status(403)))
		return bounds{lost: 2, rejected: 120, bought: 8}.check
	})
}

func TestABlockOfEveryAddressBuysOneExitPerTrial(t *testing.T) {
	for name, c := range map[string]struct {
		hasWorked bool
		gateways  int
	}{"from the start": {false, 1}, "later": {true, 1}, "with six gateways": {false, 6}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				s.pages = 400
				s.pageTime = time.Second
				s.gateways = c.gateways
				// Each simulated hour of six gateways takes seconds, and the other cases cover the
				// later trials.
				if c.gateways > 1 {
					s.crawlTime = 15 * time.Minute
				}

				s.model = always(status(403))
				if c.hasWorked {
					s.model = outage(time.Hour, status(403))
				}

				return func(r *result) error {
					trials := r.purchases
					if c.hasWorked { // The first purchases replace the exits that had worked.
						trials = trials[min(s.members, len(trials)):]
					}

					if len(trials) < 3 {
						return fmt.Errorf("bought at %v, want three trials", r.purchases)
					}
					for i, at := range trials {
						least := time.Minute << i
						tooSoon := i > 0 && at-trials[i-1] < least
						if at < least || tooSoon {
							return fmt.Errorf("bought at %v, want trials after one, two and four minutes", r.purchases)
						}
					}
					return nil
				}
			})
		})
	}
}

func TestAJailForFiveRejectionsLosesNoPage(t *testing.T) {
	cases{"503": func(s *setup) bounds {
		s.model = jail(5, bucket(2, 5, status(503)))
		return bounds{rejected: 200, bought: 12}
	}}.run(t, patient)
}

func TestAnOutageThatBeginsWithRefusedConnectionsPaysForNoPage(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.vendor = true
		s.clients = 1
		s.pages = 20

		var began time.Time
		s.model = func(v *visit) *rejection {
			isPaid := strings.HasPrefix(v.address, vendorName)
			if began.IsZero() && !isPaid {
				return refused
			}
			began = cmp.Or(began, v.now)
			if v.now.Sub(began) < 3*time.Second {
				return status(503)
			}
			return nil
		}

		return func(r *result) error {
			if r.delivered < r.pages || r.vendorPages > 0 {
				return errors.New("want every page, and none through the vendor")
			}
			return nil
		}
	})
}
