package pushback_test

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// leaderChange sends the gateways' pacing requests to the operator next after the time at. All
// other requests go to first.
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

// A gateway that has lost the rate would send its whole queue at once. The number of rejections
// cannot show that, because a learned rate also keeps rising until it exceeds the limit.
func TestReplicas_ANewLeaderGoesOnAtTheLearnedRate(t *testing.T) {
	simulate(t, func(s *setup) check {
		const change, settled = time.Minute, 10 * time.Second
		const moment, mostAtOnce = 100 * time.Millisecond, 6
		s.gateways = 2
		s.clients = 32
		s.pages = 700
		s.newLeaderAfter = change

		var began time.Time
		asked, atOnce, byMoment := 0, 0, map[time.Duration]int{}
		limit := bucket(2, 2, status(http.StatusTooManyRequests))
		s.model = func(v *visit) *rejection {
			began = cmp.Or(began, v.now)
			if age := v.now.Sub(began); age > change && age < change+settled {
				asked++
				byMoment[age.Truncate(moment)]++
				atOnce = max(atOnce, byMoment[age.Truncate(moment)])
			}
			return limit(v)
		}

		return func(r *result) error {
			if r.delivered < r.pages || asked < 40 || atOnce > mostAtOnce {
				return fmt.Errorf("%d of the %d requests after the change came at once, want at most %d of 40 or more", atOnce, asked, mostAtOnce)
			}
			return nil
		}
	})
}

// No page can be used as a control request here. The first replacement is therefore banned before
// the other exits are tested, so the next purchase is a trial too.
func TestReplicas_ATrialThatHasHelpedDelaysNoFurtherOne(t *testing.T) {
	simulate(t, func(s *setup) check {
		s.sessions = true
		s.clients = 32
		s.pages = 400
		s.roundTrip = 150 * time.Millisecond
		s.newExit = 20 * time.Second
		s.personalize = keyInURL

		ban := quota(56, status(http.StatusForbidden))
		s.model = func(v *visit) *rejection {
			if !strings.HasPrefix(v.url, "/page/") {
				return status(http.StatusForbidden)
			}
			return ban(v)
		}

		return func(r *result) error {
			if r.delivered < r.pages {
				return errors.New("want every page")
			}
			return nil
		}
	})
}

// Each replica uses the exit only every few seconds, and can find it at its limit every time.
func TestReplicas_NoneBansAnExitThatTheOthersAreUsing(t *testing.T) {
	const limitThatClosesConnections = 900006
	if r := crawlFleetWith(t, limitThatClosesConnections, mostReplicas); len(r.purchases) > 0 {
		t.Errorf("got %v, want no purchase", r)
	}
}

func TestReplicas_OneThatHoldsOnlyBadURLsPausesNoOther(t *testing.T) {
	const sessionsWithURLsThatGet429 = 900055
	f := generateFleet(sessionsWithURLsThatGet429).withReplicas(mostReplicas)
	if r := crawlWithGateway(t, f.setup); r.delivered < f.pages-f.lost {
		t.Errorf("got %v, want all but %d pages", r, f.lost)
	}
}
