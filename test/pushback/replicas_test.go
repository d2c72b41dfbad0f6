package pushback_test

import (
	"cmp"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// leaderChange passes the requests for turns to the next operator from some time on.
type leaderChange struct {
	first, next http.RoundTripper
	at          time.Time
}

func (l leaderChange) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Path == gatewayapi.PacePath && time.Now().After(l.at) {
		return l.next.RoundTrip(req)
	}
	return l.first.RoundTrip(req)
}

func TestReplicas_ANewLeaderGoesOnAtTheLearnedRate(t *testing.T) {
	simulate(t, func(s *setup) check {
		const change, settled, mostRejected = time.Minute, 10 * time.Second, 6
		s.gateways = 2
		s.clients = 32
		s.pages = 700
		s.newLeaderAfter = change
		var began time.Time
		asked, rejected, limit := 0, 0, bucket(2, 2, status(http.StatusTooManyRequests))
		s.model = func(v *visit) *rejection {
			began = cmp.Or(began, v.now)
			r := limit(v)
			if age := v.now.Sub(began); age > change && age < change+settled {
				asked++
				if r != nil {
					rejected++
				}
			}
			return r
		}
		return func(r *result) error {
			if r.delivered < r.pages || asked < 40 || rejected > mostRejected {
				return fmt.Errorf("%d of the %d requests after the change were rejected, want at most %d of 40 or more", rejected, asked, mostRejected)
			}
			return nil
		}
	})
}
