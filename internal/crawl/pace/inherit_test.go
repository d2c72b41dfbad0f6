package pace

import (
	"math"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestScheduler_InheritsARateOnlyFromAnotherSchedulerAndNeverAnAbsurdOne(t *testing.T) {
	now := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	ask := func(s *Scheduler, remembered *gatewayapi.LearnedRate) gatewayapi.SiteTurns {
		lines := []gatewayapi.Line{{Waiting: 1, Inspected: true, Exits: []string{"a"}}}
		return s.Grant(Caller{}, &gatewayapi.SiteDemand{Site: "shop.test", Lines: lines, Remembered: remembered}, now)
	}
	for reported, want := range map[float64]float64{2: 2, 1e-300: 1.0 / 60, 1e300: 10_000, -1: 0} {
		old := &gatewayapi.LearnedRate{Scheduler: "old", PerExit: reported, Window: math.MaxInt64}
		s := &Scheduler{}
		turns := ask(s, old)
		if turns.Learned != want {
			t.Errorf("the reported rate %g has become %g, want %g", reported, turns.Learned, want)
		}

		s.Forget(func(Key, string) bool { return true })
		if ask(s, old).Learned != 0 {
			t.Errorf("a gateway has brought back the rate %g after it was dropped", reported)
		}

		s.sites = nil
		if ask(s, turns.Remember).Learned != 0 {
			t.Errorf("the scheduler has inherited the rate %g from itself", reported)
		}
	}
}
