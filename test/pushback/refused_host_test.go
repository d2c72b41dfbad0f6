package pushback_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// newCrawlOfTwoHosts returns a crawl that alternates between 240 pages of the main host and as many
// of other.test.
func newCrawlOfTwoHosts(seed int, o proxyOutage) *setup {
	s := newOutageCrawl(seed, o)
	s.pages = 480
	s.otherHostEvery = 2
	s.personalize = func(_ int, req *message.Request) { req.ServerName = req.Host }
	return s
}

// proxyKinds are the ways in which a vendor's proxies can be used.
var proxyKinds = map[string]func(*setup){
	"one proxy":                      func(s *setup) { s.members = 1 },
	"a list of 200":                  func(s *setup) { s.members = 200 },
	"a list below a rotating vendor": func(s *setup) { s.vendor = true },
	"sessions":                       func(s *setup) { s.sessions = true },
}

func TestAHostThatIsRefusedInMidCrawlDoesNotHoldUpAnother(t *testing.T) {
	refusal := proxyOutage{kind: offAllowList, begins: 4 * time.Second, lasts: time.Hour, only: "other.test:80"}
	for name, use := range proxyKinds {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				*s = *newCrawlOfTwoHosts(s.seed, refusal)
				use(s)

				return func(r *result) error {
					inTime := 0
					for page, at := range r.deliveredAt {
						if page%s.otherHostEvery != 0 && at <= time.Minute {
							inTime++
						}
					}
					if inTime < s.pages/2 {
						return fmt.Errorf("the main host has got %d of its pages in a minute", inTime)
					}
					return nil
				}
			})
		})
	}
}

func TestAnAllowListThatFailsBesideOpenConnectionsLosesNoPage(t *testing.T) {
	failure := proxyOutage{
		kind: offAllowList, begins: 4 * time.Second, lasts: 25 * time.Second, staysConnected: mainHost + ":80",
	}
	for name, use := range proxyKinds {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				*s = *newCrawlOfTwoHosts(s.seed, failure)
				use(s)

				// With few pages of the other host, some clients are not held, and keep getting pages.
				s.otherHostEvery = 40
				s.pages = 240
				return bounds{}.check
			})
		})
	}
}

// Waiting holds up no other host here, and failing at once would use up the crawl's URLs in seconds.
func TestARefusalOfTheOnlyHostIsWaitedOutAlthoughProbesPass(t *testing.T) {
	refusal := proxyOutage{kind: offAllowList, begins: 4 * time.Second, lasts: 25 * time.Second, only: mainHost + ":80"}
	for name, use := range proxyKinds {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *setup) check {
				*s = *newOutageCrawl(s.seed, refusal)
				use(s)
				return bounds{}.check
			})
		})
	}
}
