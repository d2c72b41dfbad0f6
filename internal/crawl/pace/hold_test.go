package pace

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// closure has come at that learned rate, after so many pages in so many seconds, and has lasted for
// five minutes.
func closure(rate float64, pages int, seconds gatewayapi.Millis) gatewayapi.Limit {
	return gatewayapi.Limit{
		Rate: rate, Accepted: pages, Span: 1000 * seconds, Pause: 300_000,
		Cycle: 1000*seconds + 300_000, Announced: true,
	}
}

// usedUp is a stated quota that has allowed so many pages in the cycle, and was closed for the last
// seconds of that.
func usedUp(rate float64, pages int, cycle, closed gatewayapi.Millis) gatewayapi.Limit {
	return gatewayapi.Limit{
		Quota: true, Rate: rate, Accepted: pages, Span: 1000 * (cycle - closed),
		Pause: 1000 * closed, Cycle: 1000 * cycle, Announced: true,
	}
}

func changed(l gatewayapi.Limit, change func(*gatewayapi.Limit)) gatewayapi.Limit {
	change(&l)
	return l
}

func TestOnlyARepeatedLimitIsCostly(t *testing.T) {
	type limit = gatewayapi.Limit
	block, quota := closure(1, 8, 30), usedUp(1, 3, 5, 2)
	for name, c := range map[string]struct {
		limit limit
		want  hold
	}{
		"a closure of five minutes": {block, hold{cost: longClosure, length: 55 * time.Minute}},
		"a closure of 90 seconds": {
			changed(block, func(l *limit) { l.Pause = 90_000 }),
			hold{cost: longClosure, length: 30 * time.Minute},
		},
		"a shorter closure":          {changed(block, func(l *limit) { l.Pause = 89_999 }), hold{}},
		"a first closure":            {changed(block, func(l *limit) { l.Cycle = 0 }), hold{}},
		"a closure at full speed":    {changed(block, func(l *limit) { l.Rate = 0 }), hold{}},
		"a closure after few pages":  {changed(block, func(l *limit) { l.Accepted = 7 }), hold{}},
		"a closure that may be luck": {changed(block, func(l *limit) { l.Isolated = true }), hold{}},
		"a quota":                    {quota, hold{cost: usedQuota, length: 55 * time.Minute}},
		"a first quota":              {changed(quota, func(l *limit) { l.Cycle = 0 }), hold{}},
		"a quota at full speed":      {changed(quota, func(l *limit) { l.Rate = 0 }), hold{}},
		"a quota of a few seconds":   {changed(quota, func(l *limit) { l.Cycle = 4999 }), hold{}},
		"a quota of two pages":       {changed(quota, func(l *limit) { l.Accepted = 2 }), hold{}},
		"a ban":                      {limit{Punished: true}, hold{cost: lostExit, length: 55 * time.Minute}},
	} {
		if got := holdAfter(c.limit); got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// learnInTurn passes each limit to a new timeline, once its cycle has passed. It returns the time
// of the last one.
func learnInTurn(limits ...gatewayapi.Limit) (*timeline, time.Time) {
	line, now := &timeline{}, start
	for _, l := range limits {
		now = now.Add(l.Cycle.Duration())
		line.learn([]gatewayapi.Limit{l}, now)
	}
	return line, now
}

func TestTheRateThatIsHeld(t *testing.T) {
	firstQuota := func(pages int) gatewayapi.Limit {
		return changed(usedUp(0, pages, 60, 50), func(l *gatewayapi.Limit) { l.Cycle = 0 })
	}
	for name, c := range map[string]struct {
		limits []gatewayapi.Limit
		// want is the rate after half an hour without a limit.
		want float64
	}{
		"a closure": {[]gatewayapi.Limit{closure(1, 20, 40)}, 0.87},
		"another one during the search": {
			[]gatewayapi.Limit{closure(1, 20, 40), closure(0.35, 50, 160)},
			0.87 * 0.35,
		},
		"another one without a raise": {[]gatewayapi.Limit{closure(0.4, 100, 250), closure(0.35, 100, 290)}, 0},
		"the same after more pages": {
			[]gatewayapi.Limit{closure(1, 30, 60), closure(0.4, 45, 120)},
			0.92 * 0.25,
		},
		"a quota":                        {[]gatewayapi.Limit{firstQuota(60), usedUp(2, 60, 60, 25)}, 0.95},
		"a quota that began with a rest": {[]gatewayapi.Limit{firstQuota(3), usedUp(1.1, 90, 180, 20)}, 0.87 * 1.1},
		"a quota that an attempt has met": {
			[]gatewayapi.Limit{usedUp(2, 60, 60, 25), usedUp(1.08, 2880, 3000, 3)},
			0.87 * 1.08,
		},
		"a quota that has been raised": {
			[]gatewayapi.Limit{usedUp(2, 60, 60, 25), usedUp(3, 3200, 3200, 10)},
			0.87 * 3,
		},
		"a quota that other exits also met": {[]gatewayapi.Limit{usedUp(2, 60, 60, 25), usedUp(2, 10, 30, 25)}, 0.95},
	} {
		line, now := learnInTurn(c.limits...)
		for waited := time.Duration(0); line.estimate != nil && waited < 30*time.Minute; waited += time.Second {
			line.estimate.addBacklog(time.Second, now.Add(waited))
		}
		if got := line.estimate.rate(); got != c.want && !isAbout(got, c.want) {
			t.Errorf("%s: got %g per second, want %g", name, got, c.want)
		}
	}
}

func TestAHigherRateIsTriedOnlyAtTheEndOfAHold(t *testing.T) {
	h := hold{cost: longClosure, length: 30 * time.Minute}
	for waited, want := range map[time.Duration]float64{20 * time.Minute: 1, 27 * time.Minute: 2} {
		if got := h.attempt(waited); !isAbout(got, want) {
			t.Errorf("after %v, the rate is raised by the factor %g, want %g", waited, got, want)
		}
	}
}

func TestACheapLimitShortensAHoldUnlessTheSiteBans(t *testing.T) {
	cheapLimit := gatewayapi.Limit{Rate: 1, Accepted: 100, Span: 119_000, Pause: 1000, Cycle: 120_000}
	ban := changed(cheapLimit, func(l *gatewayapi.Limit) { l.Punished = true })
	for name, c := range map[string]struct {
		limits []gatewayapi.Limit
		want   time.Duration
	}{
		"one": {[]gatewayapi.Limit{closure(1, 20, 40), cheapLimit}, longestHold / 2},
		"four": {
			[]gatewayapi.Limit{closure(1, 20, 40), cheapLimit, cheapLimit, cheapLimit, cheapLimit},
			0,
		},
		"a ban and a closure": {[]gatewayapi.Limit{ban, closure(1, 20, 40), cheapLimit}, longestHold},
		"after a ban":         {[]gatewayapi.Limit{ban, cheapLimit}, longestHold},
	} {
		if line, _ := learnInTurn(c.limits...); line.estimate.hold.length != c.want {
			t.Errorf("%s: the hold lasts %v, want %v", name, line.estimate.hold.length, c.want)
		}
	}
}

func TestANewLeaderKeepsTheRestOfAHold(t *testing.T) {
	old, limitedAt := learnInTurn(usedUp(2, 60, 60, 25))
	now := limitedAt.Add(20 * time.Minute)
	var next timeline
	next.inherit(old.estimate.toRemember("old", now), now)

	ends := limitedAt.Add(longestHold)
	if next.estimate.stale(ends) || !next.estimate.stale(ends.Add(time.Second)) {
		t.Errorf("the inherited hold lasts %v, want the remaining 35 minutes", next.estimate.hold.length)
	}
}
