package pace

import (
	"fmt"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

var start = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)

func TestAnEstimateMovesBetweenItsPhases(t *testing.T) {
	limit := gatewayapi.Limit{Accepted: 10, Span: gatewayapi.MillisOf(time.Second), Pause: gatewayapi.MillisOf(time.Second), Announced: true}
	isolated, punished, unpaced := limit, limit, limit
	unpaced.Unpaced = true
	isolated.Isolated = true
	punished.Punished = true
	in := func(p phase, strained time.Duration, history payoff) estimate {
		return estimate{phase: p, base: 10, strained: strained, incidentEnds: start.Add(-time.Second), payoff: history}
	}
	for _, c := range []struct {
		name    string
		from    estimate
		limit   gatewayapi.Limit
		want    phase
		lowered bool
	}{
		{"the first limit", estimate{}, limit, guessed, false},
		{"a guess has grown into the limit", in(guessed, 5*time.Second, payoff{}), limit, steady, true},
		{"a guess meets one rejection", in(guessed, 5*time.Second, payoff{}), isolated, guessed, false},
		{"a search has grown into the limit", in(searching, 5*time.Second, payoff{}), limit, steady, true},
		{"a search is limited at once", in(searching, 0, payoff{}), limit, searching, true},
		{"a steady rate has grown into the limit", in(steady, 10*time.Second, payoff{}), limit, steady, true},
		{"a steady rate is limited at once", in(steady, 0, payoff{}), limit, searching, true},
		{"a gateway that was not yet paced meets the limit", in(steady, 0, payoff{}), unpaced, steady, false},
		{"the site bans for a limit", in(searching, 0, payoff{}), punished, steady, true},
		{"as many rejections as chance explains", in(noisy, 0, payoff{turns: 5, excess: 8, chance: 0.2}), limit, noisy, false},
		{"more than that", in(noisy, 5*time.Second, payoff{turns: 1, excess: 8, chance: 0.2}), limit, steady, true},
	} {
		e := c.from
		e.limit(c.limit, 1, 1, start)
		if lowered := c.from.base > 0 && e.rate() < c.from.rate(); e.phase != c.want || lowered != c.lowered {
			t.Errorf("%s: phase %d at %.1f per second, want phase %d; lowered: %t", c.name, e.phase, e.rate(), c.want, c.lowered)
		}
	}
	search := estimate{phase: searching, base: 10, ceiling: 12}
	if search.strain(time.Minute, start); search.phase != steady || search.rate() != 12 {
		t.Errorf("a search that reaches its ceiling has phase %d at %.1f per second", search.phase, search.rate())
	}
}

func TestRejectionsAreChanceOnlyIfLowerRatesDoNotEndThem(t *testing.T) {
	for name, c := range map[string]struct {
		rejectedShare func(rate float64) float64
		want          bool
	}{
		"one in five at any rate":   {func(float64) float64 { return 0.2 }, true},
		"everything above 30":       {func(rate float64) float64 { return max(1-30/rate, 0.01) }, false},
		"two in three, at any rate": {func(float64) float64 { return 0.67 }, false},
	} {
		var p payoff
		now, isChance := start, false
		for rate := 100.0; rate > 25 && !isChance; rate *= 0.8 {
			now = now.Add(time.Second)
			p.turns += int(rate)
			p.rejected += int(rate * c.rejectedShare(rate))
			isChance = p.isChance(rate, now)
		}
		if isChance != c.want {
			t.Errorf("%s: taken for chance: %t", name, isChance)
		}
	}
}

func TestARateReachesOnlyAsFarAsItsEvidence(t *testing.T) {
	many := make([]string, maxLimitedExits+1)
	for i := range many {
		many[i] = fmt.Sprint(i)
	}
	for _, c := range []struct {
		name         string
		limited      []string
		exit, vendor string
		want         bool
	}{
		{"the limited exit", []string{"a"}, "a", "", true},
		{"another exit", []string{"a"}, "b", "", false},
		{"a new ID of a limited vendor", []string{"vendor"}, "id-7", "vendor", true},
		{"a limit that names no exit, as from an older gateway", []string{"a", ""}, "b", "", true},
		{"too many exits to name", many, "b", "", true},
	} {
		var r reach
		for _, exit := range c.limited {
			r.add(exit)
		}
		if got := r.covers(c.exit, c.vendor); got != c.want {
			t.Errorf("%s: covered: %t", c.name, got)
		}
	}
}

func TestALongWindowKeepsTheRateNearWhatTheSiteHasJustAccepted(t *testing.T) {
	now := time.Now()
	e := &estimate{phase: searching, base: 0.8, window: 30 * time.Second, incidentEnds: now.Add(-time.Second)}
	e.limit(gatewayapi.Limit{Accepted: 45, Span: 59_000, Pause: 1000, Announced: true}, 1, 1, now)
	if rate := e.rate(); rate < 0.6 || rate >= 0.75 {
		t.Errorf("the rate is %.2f, and the site has accepted 0.75", rate)
	}
}
