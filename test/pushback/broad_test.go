package pushback_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// broadCrawl sets up a crawl that takes three URLs from each host.
func broadCrawl(s *setup) {
	s.pages = 600
	s.clients = 32
	s.members = 10
	s.url = func(page int) (string, string) {
		return fmt.Sprintf("host-%d.test", page/3), fmt.Sprint("/page/", page)
	}
}

func TestAHopelessHostOfABroadCrawlCostsFewRequestsAndNoTime(t *testing.T) {
	for name, r := range map[string]*rejection{
		"403": status(403), "a challenge": challenge, "429": status(429), "429 with an end": status(429).with("Retry-After", "60"), "503": status(503), "500": status(500),
	} {
		slowest := 3 * time.Second
		if name == "429" { // The first such hosts get late tries, for the patience of a new crawl.
			slowest += 5 * time.Second
		}

		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				broadCrawl(s)
				s.model = when(func(v *visit) bool { return strings.HasSuffix(v.host, "7.test") }, r)
				return func(r *result) error {
					if r.slowest > slowest || len(r.failures) > 0 || !slices.Equal(r.findings, []string{"never_served"}) {
						return fmt.Errorf("the slowest URL took %v, and the gateway's own errors are %v", r.slowest, r.failures)
					}
					return bounds{lost: 60, rejected: 60 * 4}.check(r)
				}
			})
		})
	}
}

func TestAHopelessHostCostsItsSessionFewRequestsInEachTier(t *testing.T) {
	const hopelessURLs, requestsInPool = 15, 8
	for name, c := range map[string]struct {
		rejection        *rejection
		clients, members int
	}{
		"403": {status(403), 32, 20}, "a challenge": {challenge, 32, 20}, "one client": {status(403), 1, 20}, "one member": {status(403), 32, 1},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				broadCrawl(s)
				s.pages = 150
				s.clients = c.clients
				s.members = c.members
				s.vendor = true
				s.sessionPerHost = true
				s.model = when(func(v *visit) bool { return strings.HasSuffix(v.host, "9.test") }, c.rejection)
				return func(r *result) error {
					paid := r.vendorBytes / headBytes
					pauses := r.slowest - (requestsInPool+1)*r.roundTrip
					if pauses > 3*time.Second || paid > hopelessURLs || !slices.Equal(r.findings, []string{"never_served"}) {
						return fmt.Errorf("the slowest URL took %v, the vendor got %d requests, and the findings are %v", r.slowest, paid, r.findings)
					}
					return bounds{lost: hopelessURLs, rejected: hopelessURLs*requestsInPool + paid}.check(r)
				}
			})
		})
	}
}

func TestSmallHostsThatRefuseSomeAddressesBuyNothing(t *testing.T) {
	with := func(r *rejection) func(*setup) bounds {
		return func(s *setup) bounds {
			s.url = func(page int) (string, string) {
				return fmt.Sprintf("host-%d.test", page%100), fmt.Sprint("/page/", page)
			}
			s.afterwards = time.Minute
			s.model = among(3, when(func(v *visit) bool { return strings.HasSuffix(v.host, "7.test") }, r))
			return bounds{rejected: 60 * 4}
		}
	}
	cases{"a challenge": with(challenge), "403": with(status(403))}.run(t, broadCrawl)
}

func TestALargeSiteWithinABroadCrawlGetsTheFullEffort(t *testing.T) {
	cases{"a ban": func(s *setup) bounds {
		patient(s)
		s.members = 4
		small, ban := s.url, quota(60, status(403))
		s.url = func(page int) (string, string) {
			if page%2 == 0 {
				return mainHost, fmt.Sprint("/page/", page)
			}
			return small(page)
		}
		s.model = func(v *visit) *rejection {
			if v.host == mainHost {
				return ban(v)
			}
			return nil
		}
		return bounds{rejected: 300, bought: 6}
	}}.run(t, broadCrawl)
}

func TestAJobWithOnePageFindsTheExitThatWorks(t *testing.T) {
	with := func(r *rejection) func(*setup) bounds {
		return func(s *setup) bounds {
			s.afterwards = time.Minute
			s.model = among(15, always(r))
			return bounds{rejected: 15 * 8}
		}
	}
	cases{"403": with(status(403)), "a challenge": with(challenge), "429": with(status(429)), "503": with(status(503))}.run(t, func(s *setup) {
		s.listed = true
		s.members = 16
		s.pages = 1
	})
}

func TestABanAtTheEndOfACrawlBuysNothing(t *testing.T) {
	cases{"403": func(s *setup) bounds {
		s.pages = 40
		s.afterwards = 2 * time.Minute
		s.model = among(1, quota(5, status(403)))
		return bounds{rejected: 30}
	}}.run(t, unchanged)
}

func TestOneRequestThatIsAlwaysToldToWaitASecondSparesTheSite(t *testing.T) {
	cases{"five exits": func(s *setup) bounds {
		s.members = 5
		s.pages = 1
		s.parameters = ",wait=40"
		s.model = always(status(429).with("Retry-After", "1"))
		return bounds{lost: 1, rejected: 15}
	}}.run(t, unchanged)
}

func TestASessionThatHasGotNothingLeavesAnExitThatNeverWorks(t *testing.T) {
	with := func(r *rejection) func(*setup) bounds {
		return func(s *setup) bounds {
			s.sessions = true
			s.cookies = true
			s.clients = 3
			s.pages = 60
			s.model = among(18, always(r))
			return bounds{rejected: 200}
		}
	}
	cases{"403": with(status(403)), "503": with(status(503)), "a close": with(closed)}.run(t, listOfTwenty)
}

func TestTheRetriesOfAClientAndOfTheGatewayDoNotMultiply(t *testing.T) {
	with := func(code int) func(*setup) bounds {
		return func(s *setup) bounds {
			s.retries = 3
			s.model = pages(oneInTen, status(code))
			return bounds{lost: 100, rejected: 100 * 7}
		}
	}
	cases{"500": with(500), "429": with(429)}.run(t, listOfTwenty)
}

// The rejections of a limit on connections arrive before the first page.
func TestSitesThatAreBegunTogetherLoseNoPageToALimitOnConnections(t *testing.T) {
	with := func(r *rejection, members int, sessions bool) func(*setup) bounds {
		return func(s *setup) bounds {
			const otherHosts = 10
			s.members = members
			s.sessions = sessions
			s.pages = 50
			s.pageTime = 1500 * time.Millisecond
			s.url = func(page int) (string, string) {
				if page < otherHosts {
					return fmt.Sprintf("host-%d.test", page), "/"
				}
				return mainHost, fmt.Sprint("/page/", page)
			}
			s.model = either(when(func(v *visit) bool { return v.host != mainHost }, status(404)), connections(1, r))
			return bounds{lost: otherHosts, rejected: 200}
		}
	}
	cases{
		"429": with(status(429), 4, false), "one exit": with(status(429), 1, false), "sessions": with(status(429), 4, true),
		"too few workers": with(status(502), 4, false), "a firewall": with(refused, 4, false),
	}.run(t, unchanged)
}
