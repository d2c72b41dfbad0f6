package pace

import (
	"fmt"
	"math"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestScheduler_LearnsTheSameRateFromSixGatewaysAsFromOne(t *testing.T) {
	const accepted = 60
	// Only the first gateway measures the limit. The others meet it once each, so rarely that no
	// two are present together.
	learn := func(gateways int) (rate float64) {
		s, now := &Scheduler{}, time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
		for i := range gateways {
			limit := gatewayapi.Limit{
				Accepted: accepted / gateways, Span: 29_000, Pause: 1000,
				Announced: true, Unpaced: true, Isolated: i > 0,
			}

			lines := []gatewayapi.Line{{Waiting: 1, Inspected: true, Exits: []string{"a"}}}
			rate = s.Grant(Caller{Gateway: fmt.Sprint(i)},
				&gatewayapi.SiteDemand{Site: "shop.test", Lines: lines, Limits: []gatewayapi.Limit{limit}},
				now).Learned
			now = now.Add(2 * presence)
		}
		return rate
	}

	if one, six := learn(1), learn(6); one == 0 || math.Abs(six-one) > one/100 {
		t.Errorf("one gateway teaches the rate %g, and six teach %g", one, six)
	}
}
