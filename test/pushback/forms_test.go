package pushback_test

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// postAfterEachPage makes every second request of each client a POST that cannot be repeated.
func postAfterEachPage(s *setup) {
	sent := make([]int, s.clients)
	s.personalize = func(client int, req *message.Request) {
		if sent[client]++; sent[client]%2 == 0 {
			req.Method = http.MethodPost
			req.Body = &message.Buffer{Content: []byte(req.Path)}
			req.Length = int64(len(req.Path))
			req.Path = queryPath
		}
	}
}

// Rotation keeps this crawl far below the limit. If the site allows no two requests in a row, the
// gateway can only learn that from the first POST.
func TestAFormAfterEachPageUnderALimitPerAddress(t *testing.T) {
	const clients = 4
	for burst, mostLost := range map[float64]int{0: 1, 1: 0} {
		for _, code := range []int{http.StatusForbidden, http.StatusTooManyRequests, http.StatusServiceUnavailable} {
			t.Run(fmt.Sprintf("a burst of %v and %d", burst, code), func(t *testing.T) {
				s := newSetup(0)
				listOf(s, 100)
				s.pages = 400
				s.clients = clients
				s.pageTime = seconds(0.2)
				s.model = bucket(0.5, burst, status(code))
				postAfterEachPage(s)

				r := crawlWithGateway(t, *s)
				if err := (bounds{lost: mostLost, rejected: 12 * mostLost, took: seconds(25)}).check(r); err != nil {
					t.Errorf("%v; %v", r, err)
				}
			})
		}
	}
}

func TestAFormAfterEachPageDoesNotWaitForTheRateOfItsExit(t *testing.T) {
	s := newSetup(0)
	listOf(s, 100)
	s.pages = 100
	s.model = always(nil)
	s.site = &site.Spec{
		Namespace: "ns", Name: "shop", Hosts: []string{mainHost},
		RateLimit: site.RateLimit{PerExit: site.Rate{Count: 1, Seconds: 10}},
	}
	postAfterEachPage(s)

	r := crawlWithGateway(t, *s)
	if err := (bounds{took: seconds(5)}).check(r); err != nil {
		t.Errorf("%v; %v", r, err)
	}
}
