package pace

import (
	"slices"
	"testing"
	"time"
)

// period is a time at one learned rate. It has so many incidents at even distances, each with so
// many pages and rejections.
type period struct {
	rate                         float64
	incidents, pages, rejections int
	distance                     time.Duration
}

// judge returns the verdicts on the incidents, without repetitions.
func judge(c *Comparison, periods ...period) (verdicts []Verdict) {
	now, counts := start, Counts{}
	c.Judge(Incident{Rate: periods[0].rate, Began: now}, now)
	for _, p := range periods {
		for range p.incidents {
			now = now.Add(p.distance)
			counts.Pages += p.pages
			counts.Rejections += p.rejections
			verdicts = append(verdicts, c.Judge(Incident{Counts: counts, Rate: p.rate, Began: now}, now))
		}
	}
	return slices.Compact(verdicts)
}

func TestRejectionsAreChanceOnlyIfALowerRateBringsFewerPagesAndNoRelief(t *testing.T) {
	fast, slow := period{20, 8, 4, 1, 250 * time.Millisecond}, period{10, 8, 4, 1, 500 * time.Millisecond}
	limit, chance := []Verdict{MayBeLimit}, []Verdict{MayBeLimit, ShownToBeChance}
	for name, c := range map[string]struct {
		periods []period
		want    []Verdict
	}{
		"one in five at any rate": {[]period{fast, slow}, chance},
		"one in five before and with pacing": {
			[]period{{0, 8, 4, 1, 250 * time.Millisecond}, {5, 5, 4, 1, time.Second}},
			chance,
		},
		"as many pages as before the pacing": {
			[]period{{0, 8, 4, 1, time.Second}, {5, 20, 4, 1, time.Second}},
			limit,
		},
		"three in five at any rate": {
			[]period{{20, 3, 2, 3, time.Second}, {5, 3, 2, 3, 4 * time.Second}},
			chance,
		},
		"too few pages to tell at half the rate": {
			[]period{{20, 3, 2, 3, time.Second}, {10, 3, 2, 3, 2 * time.Second}},
			limit,
		},
		"the same pages at a lower rate":       {[]period{fast, {10, 8, 4, 1, 250 * time.Millisecond}}, limit},
		"far fewer rejections at a lower rate": {[]period{fast, {10, 8, 40, 1, 5 * time.Second}}, limit},
		"fewer pages because of a higher rate": {[]period{fast, {30, 8, 4, 1, 500 * time.Millisecond}}, limit},
		"clusters at a slightly lower rate": {
			[]period{{20, 1, 200, 8, 10 * time.Second}, {14, 1, 140, 8, 10 * time.Second}},
			limit,
		},
		"short outages at half of the rate": {
			[]period{{20, 1, 200, 8, 10 * time.Second}, {10, 1, 100, 8, 10 * time.Second}},
			chance,
		},
		"the same share without a rate": {
			[]period{fast, slow, {0, 100, 4, 1, time.Second}},
			append(chance, WithinChance),
		},
		"a limit on top of the measured chance": {
			[]period{fast, slow, {0, 30, 1, 2, time.Second}},
			append(chance, WithinChance, MayBeLimit),
		},
		"the measured share has expired": {
			[]period{fast, slow, {0, 6, 4, 1, time.Minute}},
			append(chance, WithinChance, MayBeLimit),
		},
	} {
		if got := judge(&Comparison{}, c.periods...); !slices.Equal(got, c.want) {
			t.Errorf("%s: got the verdicts %v, want %v", name, got, c.want)
		}
	}
}

func TestASampleIsInVainOnlyIfItIsClearlyWorseThanTheBest(t *testing.T) {
	best := sample{pages: 10_000, rejections: 2500, seconds: 1000, gaps: 1.0 / 100, paced: 1}
	for name, c := range map[string]struct {
		rate, pages, rejections, longestRun float64
		want                                bool
	}{
		"below three quarters in both":       {74, 7400, 1850, 19, true},
		"a rate above three quarters":        {76, 7400, 1850, 19, false},
		"pages above three quarters":         {74, 7600, 1900, 19, false},
		"a run that chance does not leave":   {74, 7400, 1850, 21, false},
		"such a run below three fifths":      {59, 5900, 1475, 21, true},
		"such a run above three fifths":      {61, 6100, 1525, 21, false},
		"over two fifths of the rejections":  {50, 5000, 505, 1, true},
		"under two fifths of the rejections": {50, 5000, 495, 1, false},
	} {
		s := sample{
			pages: c.pages, rejections: c.rejections, seconds: 1000,
			longestRun: c.longestRun, gaps: 1 / c.rate, paced: 1,
		}
		if got := s.isInVainBeside(best); got != c.want {
			t.Errorf("%s: in vain: %t", name, got)
		}
	}
}

func TestASampleIsComparedOnlyOnceItIsLargeEnough(t *testing.T) {
	slow := func(rejections, seconds float64) sample {
		return sample{pages: 10, rejections: rejections, seconds: seconds, gaps: 1, paced: 1}
	}
	best := sample{pages: 400, rejections: 100, seconds: 10, gaps: 1.0 / 50, paced: 1}
	unpaced := func(rejections, seconds float64) sample {
		return sample{pages: 100 - rejections, rejections: rejections, seconds: seconds}
	}

	for name, c := range map[string]struct {
		comparison Comparison
		closed     time.Duration
		want       bool
	}{
		"eight rejections in two seconds": {Comparison{current: slow(8, 2), best: best}, time.Second, true},
		"seven rejections":                {Comparison{current: slow(7, 2), best: best}, 0, false},
		"less than two seconds":           {Comparison{current: slow(8, 1.99), best: best}, 0, false},
		"less than twice the closure": {
			Comparison{current: slow(8, 2), best: best},
			1001 * time.Millisecond,
			false,
		},
		"four rejections beside no pacing":   {Comparison{current: slow(4, 2), unpaced: unpaced(10, 2)}, 0, true},
		"three rejections beside no pacing":  {Comparison{current: slow(3, 2), unpaced: unpaced(10, 2)}, 0, false},
		"too short a time before the pacing": {Comparison{current: slow(4, 2), unpaced: unpaced(10, 1.99)}, 0, false},
		"a burst with stray rejections":      {Comparison{current: slow(4, 2), unpaced: unpaced(9.9, 2)}, 0, false},
		"every second request rejected":      {Comparison{current: slow(7, 2), unpaced: unpaced(50, 2)}, 0, true},
		"the last pages of a burst":          {Comparison{current: slow(7, 2), unpaced: unpaced(51, 2)}, 0, false},
	} {
		if _, got := c.comparison.compare(c.closed); got != c.want {
			t.Errorf("%s: in vain: %t", name, got)
		}
	}
}

// Each rejection adds ln(2.5/1.3) to the logarithm of the odds, and each page takes ln(1.3) away.
func TestRejectionsExceedAChanceOfOneInFiveOnceTheOddsAreAThousandToOne(t *testing.T) {
	for latest, want := range map[sample]bool{
		{rejections: 10}: false, {rejections: 11}: true,
		{rejections: 100, pages: 222}: true, {rejections: 100, pages: 223}: false,
	} {
		if c := (Comparison{chance: 0.2}); c.exceedsChance(latest) != want {
			t.Errorf("%g rejections beside %g pages exceed chance: %t", latest.rejections, latest.pages, !want)
		}
	}
}

func TestAComparisonBeginsAgainFiveMinutesAfterItsLastPacedIncident(t *testing.T) {
	for after, isKept := range map[time.Duration]bool{5 * time.Minute: true, 5*time.Minute + time.Second: false} {
		var c Comparison
		lastPaced := start.Add(time.Minute)
		for _, i := range []Incident{
			{Began: start},
			{Began: lastPaced, Rate: 1},
			{Began: lastPaced.Add(time.Minute)},
			{Began: lastPaced.Add(after)},
		} {
			c.Judge(i, i.Began)
		}

		if c.wasPaced != isKept {
			t.Errorf("after %v, the comparison goes on: %t", after, c.wasPaced)
		}
	}
}

func TestPagesBeforeThePacingConfirmNoLimit(t *testing.T) {
	var c Comparison
	judge(&c, period{0, 3, 100, 1, time.Second})
	if c.Confirms() {
		t.Error("the runs between stray rejections confirm a limit")
	}
}

func TestALimitIsConfirmedOnceItIsMetAgainAfterALowerRateHasWorked(t *testing.T) {
	for pages, want := range map[int]bool{39: false, 40: true} {
		var c Comparison
		c.Judge(Incident{Pages: 1000, Rejections: 8, Began: start}, start)
		if c.Confirms() {
			t.Error("the first limit confirms itself")
		}

		later := start.Add(time.Minute)
		c.Judge(Incident{Pages: 1000 + pages, Rejections: 9, Rate: 1, Began: later}, later)
		if c.Confirms() != want {
			t.Errorf("a limit after %d pages at a learned rate is confirmed: %t", pages, !want)
		}
	}
}
