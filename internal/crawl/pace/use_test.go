package pace

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestARateThatHasRisenFarBeyondItsUseIsNotReported(t *testing.T) {
	var s Scheduler
	lines := []gatewayapi.Line{{Waiting: 8, Inspected: true, Exits: []string{"a", "b"}}}
	demand := gatewayapi.SiteDemand{
		Site: "shop.test", Lines: lines, Limits: []gatewayapi.Limit{{Accepted: 20, Span: 5000, Pause: 55_000}},
	}
	var learned, highestReported float64
	for second := range 300 { // eight requests arrive together in each second
		now := start.Add(time.Duration(second) * time.Second)
		learned = s.Grant(Caller{}, &demand, now).Learned
		demand.Limits = nil
		highestReported = max(highestReported, s.Statuses(now)[0].Learned)
	}

	if learned < 100 || highestReported < 8 || highestReported > 16 {
		t.Errorf("the rate has risen to %.0f, and was reported up to %.0f, want up to twice the 8 requests a second",
			learned, highestReported)
	}
}
