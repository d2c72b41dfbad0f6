package pace

import (
	"math"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

func TestTheQuotaOfALaggingExitSetsOnlyItsOwnRate(t *testing.T) {
	type limit = gatewayapi.Limit
	ofAll := usedUp(1, 30, 60, 30)
	ofOne := changed(ofAll, func(l *limit) { l.Exit = "fast" })
	lagging := changed(usedUp(1, 5, 60, 50), func(l *limit) {
		l.Exit = "shared"
		l.Lagging = true
	})
	notYetLagging := changed(lagging, func(l *limit) { l.Lagging = false })
	firstOfAll := changed(ofAll, func(l *limit) { l.Cycle = 0 })

	for name, c := range map[string]struct {
		limits []limit
		// The other exits must have the rate that only these limits teach.
		like []limit
	}{
		"after a limit of all exits":  {limits: []limit{ofAll, lagging, lagging}, like: []limit{ofAll}},
		"after a limit of one exit":   {limits: []limit{ofOne, lagging, lagging}, like: []limit{ofOne}},
		"before a limit of all exits": {limits: []limit{lagging, lagging, firstOfAll}, like: []limit{firstOfAll}},
		"once it is known to lag":     {limits: []limit{notYetLagging, lagging, firstOfAll}, like: []limit{firstOfAll}},
	} {
		got, _ := learnInTurn(c.limits...)
		want, _ := learnInTurn(c.like...)
		if got.estimate.rate() != want.estimate.rate() || !got.estimate.reach.covers("fast", "") {
			t.Errorf("%s: got %.3g/s for %+v, want %.3g/s", name, got.estimate.rate(), got.estimate.reach, want.estimate.rate())
		}
	}

	alone, _ := learnInTurn(lagging, lagging)
	e, want := alone.estimate, quotaShare*5/60
	if math.Abs(e.rate()-want) > want/100 || !e.reach.covers("shared", "") || e.reach.covers("fast", "") {
		t.Errorf("without another limit: got %.3g/s for %+v, want %.3g/s for the lagging exit", e.rate(), e.reach, want)
	}
}
