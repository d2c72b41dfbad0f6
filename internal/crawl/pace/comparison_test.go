package pace

import (
	"slices"
	"testing"
	"time"
)

// period is a time at one learned rate. It has so many incidents at even distances, each with so many pages and rejections.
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
		"one in five at any rate":                {[]period{fast, slow}, chance},
		"three in five at any rate":              {[]period{{20, 3, 2, 3, time.Second}, {5, 3, 2, 3, 4 * time.Second}}, chance},
		"too few pages to tell at half the rate": {[]period{{20, 3, 2, 3, time.Second}, {10, 3, 2, 3, 2 * time.Second}}, limit},
		"the same pages at a lower rate":         {[]period{fast, {10, 8, 4, 1, 250 * time.Millisecond}}, limit},
		"far fewer rejections at a lower rate":   {[]period{fast, {10, 8, 40, 1, 5 * time.Second}}, limit},
		"fewer pages because of a higher rate":   {[]period{fast, {30, 8, 4, 1, 500 * time.Millisecond}}, limit},
		"clusters at a slightly lower rate":      {[]period{{20, 1, 200, 8, 10 * time.Second}, {14, 1, 140, 8, 10 * time.Second}}, limit},
		"short outages at half of the rate":      {[]period{{20, 1, 200, 8, 10 * time.Second}, {10, 1, 100, 8, 10 * time.Second}}, chance},
		"the same share without a rate":          {[]period{fast, slow, {0, 100, 4, 1, time.Second}}, append(chance, WithinChance)},
		"a limit on top of the measured chance":  {[]period{fast, slow, {0, 30, 1, 2, time.Second}}, append(chance, WithinChance, MayBeLimit)},
		"the measured share has expired":         {[]period{fast, slow, {0, 6, 4, 1, time.Minute}}, append(chance, WithinChance, MayBeLimit)},
	} {
		if got := judge(&Comparison{}, c.periods...); !slices.Equal(got, c.want) {
			t.Errorf("%s: got the verdicts %v, want %v", name, got, c.want)
		}
	}
}

func TestALimitIsConfirmedOnceItsRejectionsHaveCeased(t *testing.T) {
	var c Comparison
	if c.Confirms(Counts{Pages: 1000}, start) {
		t.Error("pages without any limit confirm one")
	}
	c.Judge(Incident{Counts: Counts{Pages: 1000, Rejections: 8}, Began: start}, start)
	if c.Confirms(Counts{Pages: 1039}, start) || !c.Confirms(Counts{Pages: 1040}, start) {
		t.Error("want the limit to be confirmed by exactly 40 further pages")
	}
}
