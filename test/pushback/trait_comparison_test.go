package pushback_test

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"
	"strings"
	"testing"
)

const (
	// unluckyWorlds is how many worlds of a trait are left out of its verdict, because a schedule
	// alone can ruin a crawl or two.
	unluckyWorlds = 2
	// traitsPrinted is how many of the traits that have worsened most are printed for each measure.
	traitsPrinted = 3
)

// traitMeasure is a figure by which the worlds with one trait are compared.
type traitMeasure struct {
	name string
	of   func(totals) float64
	// moreIsBetter is false for a cost.
	moreIsBetter bool
	// A mean is clearly worse if it has worsened by more than a margin. That margin is share times
	// the earlier mean, plus slack.
	share, slack float64
}

// With these margins, unchanged code passes with other schedules.
var traitMeasures = []traitMeasure{
	{name: "lost pages", of: func(t totals) float64 { return t.Lost }, share: 0.25, slack: 0.5},
	{name: "percent of the allowed pages", of: func(t totals) float64 { return t.Percent }, moreIsBetter: true, share: 0.1, slack: 1},
	{name: "seconds", of: func(t totals) float64 { return t.Seconds }, share: 0.15, slack: 2},
	{name: "rejections", of: func(t totals) float64 { return t.Rejections }, share: 0.4, slack: 5},
	{name: "client timeouts", of: func(t totals) float64 { return t.Timeouts }, share: 0.4, slack: 5},
	{name: "banned or bought exits", of: func(t totals) float64 { return t.Banned + t.Purchases }, share: 0.25, slack: 0.25},
}

// cost returns the figure with a sign that makes a higher one worse.
func (m traitMeasure) cost(t totals) float64 {
	if m.moreIsBetter {
		return -m.of(t)
	}
	return m.of(t)
}

// margins returns the rise of a cost as a multiple of the margin of m. It is negative for a fall.
func (m traitMeasure) margins(before, after float64) float64 {
	return (after - before) / (m.share*math.Abs(before) + m.slack)
}

// worstBefore returns the cost of w in the worst schedule of the other commit.
func (m traitMeasure) worstBefore(w comparedWorld) float64 {
	return m.cost(slices.MaxFunc(w.before, func(a, b totals) int { return cmp.Compare(m.cost(a), m.cost(b)) }))
}

// isClearlyWorse compares each world with its own worst schedule, and leaves out the unluckyWorlds
// that have worsened most.
func (m traitMeasure) isClearlyWorse(worlds comparison) bool {
	if len(worlds) <= unluckyWorlds || len(worlds[0].before) < schedulesToJudge {
		return false
	}

	rise := func(w comparedWorld) float64 { return m.cost(w.after) - m.worstBefore(w) }
	sorted := slices.SortedFunc(slices.Values(worlds), func(a, b comparedWorld) int { return cmp.Compare(rise(b), rise(a)) })
	others := comparison(sorted[unluckyWorlds:])
	return m.margins(others.mean(m.worstBefore), others.mean(func(w comparedWorld) float64 { return m.cost(w.after) })) > 1
}

func (c comparison) mean(of func(comparedWorld) float64) (mean float64) {
	for _, w := range c {
		mean += of(w) / float64(len(c))
	}
	return mean
}

// byTrait groups the worlds of each family by their traits. A whole family counts as a trait too.
func (c comparison) byTrait() map[string]comparison {
	groups := map[string]comparison{}
	for _, w := range c {
		groups[w.family] = append(groups[w.family], w)
		for _, trait := range w.traits {
			name := w.family + ", " + trait
			groups[name] = append(groups[name], w)
		}
	}
	return groups
}

// traitChange is how one measure has changed in the worlds with one trait.
type traitChange struct {
	// line describes the means before and after, using the first schedule. margins is their
	// difference, as traitMeasure.margins returns it.
	line           string
	margins        float64
	isClearlyWorse bool
}

// changes returns the change of each trait that has enough worlds, the worst first.
func (m traitMeasure) changes(groups map[string]comparison) (all []traitChange) {
	for _, trait := range slices.Sorted(maps.Keys(groups)) {
		worlds := groups[trait]
		if len(worlds) <= unluckyWorlds {
			continue
		}

		before := worlds.mean(func(w comparedWorld) float64 { return m.cost(w.before[0]) })
		after := worlds.mean(func(w comparedWorld) float64 { return m.cost(w.after) })
		all = append(all, traitChange{
			line:    fmt.Sprintf("%s %.1f -> %.1f: %s (%d worlds)", m.name, math.Abs(before), math.Abs(after), trait, len(worlds)),
			margins: m.margins(before, after), isClearlyWorse: m.isClearlyWorse(worlds),
		})
	}
	slices.SortStableFunc(all, func(a, b traitChange) int { return cmp.Compare(b.margins, a.margins) })
	return all
}

// reportTraits prints the traits that have worsened most by each measure, and the one that has
// improved most. It returns an error for each trait that is clearly worse.
func (c comparison) reportTraits(out io.Writer) (err error) {
	const noticeable = 0.1 // of a margin

	fmt.Fprintln(out, "The traits that have changed most, with the mean of their worlds:")
	groups := c.byTrait()
	for _, m := range traitMeasures {
		changes := m.changes(groups)
		for i, change := range changes {
			hasWorsened := i < traitsPrinted && change.margins > noticeable
			hasImproved := i == len(changes)-1 && change.margins < -noticeable
			if hasWorsened || hasImproved {
				fmt.Fprintln(out, " ", change.line)
			}
			if change.isClearlyWorse {
				err = errors.Join(err, errors.New("clearly worse: "+change.line))
			}
		}
	}
	return err
}

func TestAComparisonFailsIfOneTraitIsClearlyWorse(t *testing.T) {
	usual := totals{Percent: 80, Seconds: 100, Rejections: 50, Timeouts: 20, Digest: "usual"}
	for name, c := range map[string]struct {
		// change is applied to the given number of the five worlds with the trait.
		change  func(*totals)
		worlds  int
		isWorse bool
	}{
		"far fewer of the allowed pages": {func(t *totals) { t.Percent = 20 }, 3, true},
		"the same in only two worlds":    {func(t *totals) { t.Percent = 20 }, 2, false},
		"slightly fewer of those pages":  {func(t *totals) { t.Percent = 72 }, 5, false},
		"more of those pages":            {func(t *totals) { t.Percent = 100 }, 5, false},
		"a quarter more time":            {func(t *totals) { t.Seconds = 125 }, 5, true},
		"twice the rejections":           {func(t *totals) { t.Rejections = 100 }, 5, true},
		"twice the timeouts":             {func(t *totals) { t.Timeouts = 40 }, 5, true},
		"a banned exit":                  {func(t *totals) { t.Banned = 1 }, 5, true},
	} {
		worlds := make(comparison, 100)
		for i := range worlds {
			worlds[i] = comparedWorld{family: "Costly", seed: i, before: []totals{usual, usual, usual}, after: usual}
			if i < 5 {
				worlds[i].traits = traitNames{"a ban"}
			}
			if i < c.worlds {
				c.change(&worlds[i].after)
			}
		}

		var printed strings.Builder
		err := worlds.report(&printed)
		if (err != nil) != c.isWorse || !strings.Contains(printed.String(), "Costly, a ban (5 worlds)") {
			t.Errorf("%s: got %v after\n%s", name, err, &printed)
		}
	}
}
