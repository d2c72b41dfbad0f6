package pushback_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// keyOfParity gives the even clients one key, and the odd clients another.
func keyOfParity(field string) personalization {
	return func(client int, req *message.Request) {
		value := "crawler"
		if field != "User-Agent" {
			value = apiKey
		}
		addField(req, field, fmt.Sprint(value, client%2))
	}
}

func hasFirstKey(v *visit) bool { return strings.HasSuffix(v.key, "0") }

// besideEachOther runs two groups of clients at the same time. The clients with odd numbers begin
// after delay, and fetch the given number of pages. Those with even numbers crawl from the start
// until the others are done. It returns how many pages the odd clients have lost, and how long they
// have taken. It calls look before the even clients stop.
func besideEachOther(t *testing.T, s *setup, delay time.Duration, pages int, look func(*world)) (lost int, took time.Duration) {
	inBubble(t, func(t *testing.T) {
		w := newWorld(t, *s)
		defer w.stop()

		var even, odd sync.WaitGroup
		var failed atomic.Int32
		var isOver atomic.Bool
		for client := 0; client < s.clients; client += 2 {
			even.Go(func() {
				for page := client; !isOver.Load(); page += s.clients {
					w.fetch(client, page)
					sleep(w.Context(), 100*time.Millisecond)
				}
			})
		}

		sleep(w.Context(), delay)
		for client := 1; client < s.clients; client += 2 {
			odd.Go(func() {
				for page := client; page < 2*pages; page += s.clients {
					if w.fetch(client, page) != gotPage {
						failed.Add(1)
					}
				}
			})
		}

		odd.Wait()
		lost, took = int(failed.Load()), time.Since(w.began)-delay
		sleep(w.Context(), time.Second) // Wait for the next report.
		look(w)
		isOver.Store(true)
		even.Wait()

		if len(w.result.purchases) > 0 {
			t.Errorf("the pool has bought %d exits", len(w.result.purchases))
		}
	})
	return lost, took
}

func TestPrincipals_AQuotaThatOneHasUsedUpCostsNoOtherAPage(t *testing.T) {
	const day = "86400"
	for name, rejected := range map[string]*rejection{
		"429": status(429), "429 for ten minutes": status(429).with("Retry-After", "600"), "429 for a day": status(429).with("Retry-After", day),
		"403": status(403), "503": status(503),
	} {
		for owners, change := range map[string]func(*setup){
			"two keys":              func(s *setup) { s.principals = 2; s.personalize = keyOfParity("X-Api-Key") },
			"two user agents":       func(s *setup) { s.principals = 2; s.personalize = keyOfParity("User-Agent") },
			"two gateways":          func(s *setup) { s.principals = 2; s.personalize = keyOfParity("User-Agent"); s.gateways = 2 },
			"keys of one principal": func(s *setup) { s.personalize = keyOfParity("X-Api-Key") },
		} {
			for _, delay := range []time.Duration{0, 45 * time.Second} {
				t.Run(fmt.Sprint(name, " with ", owners, " after ", delay), func(t *testing.T) {
					s := newSetup(0)
					s.listed = true
					change(s)
					// The site has no page for a request without a key either.
					s.model = when(func(v *visit) bool { return hasFirstKey(v) || v.key == "" }, rejected)
					if lost, took := besideEachOther(t, s, delay, 30, func(*world) {}); lost > 0 || took > 30*time.Second {
						t.Errorf("the other owner has lost %d of 30 pages in %v", lost, took)
					}
				})
			}
		}
	}
}

func TestPrincipals_URLsThatAlwaysFailCostNoOtherItsTries(t *testing.T) {
	s, tries := newSetup(0), map[string]int{}
	s.principals = 2
	s.model = when(func(v *visit) bool {
		tries[v.url]++
		needsThirdTry := v.page()%20 == 1 && tries[v.url] < 3
		return v.page()%6 == 0 || needsThirdTry
	}, status(http.StatusInternalServerError))

	if lost, _ := besideEachOther(t, s, 20*time.Second, 60, func(*world) {}); lost > 0 {
		t.Errorf("the other principal has lost %d of 60 pages", lost)
	}
}

func TestPrincipals_OnlyTheOneThatHasAskedForASectionSeesIt(t *testing.T) {
	s := newSections()
	s.principals = 2
	s.url = func(page int) (string, string) {
		return mainHost, fmt.Sprint([]string{"/merger-drafts/", "/product/"}[page%2], page)
	}
	limit := perKey(address, 3, time.Minute, status(429), true)
	s.model = func(v *visit) *rejection {
		if strings.HasPrefix(v.url, "/merger-drafts/") {
			return limit(v)
		}
		return nil
	}

	lost, _ := besideEachOther(t, s, 0, 200, func(w *world) {
		var seen [2]string
		var findings [2]int
		for i, c := range w.apiClients {
			status, err := c.SiteStatus(w.Context())
			w.must(err)
			paced, err := c.PacedTargets(w.Context())
			w.must(err)
			seen[i] = fmt.Sprint(status.Findings, paced)
			findings[i] = len(status.Findings)
		}
		if !strings.Contains(seen[0], "limits") || findings[1] > 0 || strings.Contains(seen[1], "merger") {
			t.Errorf("the first principal sees %s, and the other %s", seen[0], seen[1])
		}
	})
	if lost > 0 {
		t.Errorf("the other principal has lost %d pages", lost)
	}
}

func TestPrincipals_AHundredDoNotMultiplyTheRejectionsOfALimitPerAddress(t *testing.T) {
	for _, announces := range []bool{false, true} {
		crawl := func(principals int) *result {
			s := newSetup(0)
			s.principals = principals
			s.clients = 100
			s.pages = 600
			s.model = perKey(address, 50, 30*time.Second, status(429), announces)
			return crawlWithGateway(t, *s)
		}

		one, hundred := crawl(1), crawl(100)
		t.Log(one, hundred)
		if hundred.delivered < one.delivered || hundred.rejected > 2*one.rejected {
			t.Errorf("one principal: %v; a hundred: %v", one, hundred)
		}
	}
}
