//go:build linux

package main

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"text/tabwriter"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	// mostFrameworkTime bounds a framework's time behind the gateway over the timed rows without
	// mock proxies, as a multiple of its time alone.
	mostFrameworkTime = 1.25
	// frameworkSpeedGoal is the share of its pages a second that a framework should keep behind the
	// gateway in each row. Missing it is not an error.
	frameworkSpeedGoal = 0.8
)

// frameworkResult is what a framework and its server have seen of one crawl, or the sum of several.
type frameworkResult struct {
	pages, rejected int
	seconds         float64
	// tunnels is how many tunnels the proxies were asked for. Only mock proxies count them.
	tunnels int
}

func (r frameworkResult) plus(other frameworkResult) frameworkResult {
	return frameworkResult{pages: r.pages + other.pages, rejected: r.rejected + other.rejected, seconds: r.seconds + other.seconds}
}

// beats reports whether the crawl got all pages of a row in less than the row's LeastSeconds.
func (r frameworkResult) beats(of row) bool {
	return r.pages == of.Pages && r.seconds < of.LeastSeconds
}

// comparison has a framework's results alone and behind the gateway.
type comparison struct {
	name          string
	alone, behind frameworkResult
	// secondNight is zero unless the row has SecondNight.
	secondNight frameworkResult
	// rowPages is how many pages the row has.
	rowPages int
	// leastSeconds is the least possible time, or 0 if that is not known.
	leastSeconds float64
	// mocked says that the row has mock proxies.
	mocked bool
}

// isTimed reports whether the two times can be compared. A framework that drops pages alone ends
// sooner only because it has done less.
func (c comparison) isTimed() bool { return c.alone.pages >= c.rowPages }

// speed is the pages a second behind the gateway, divided by those alone.
func (c comparison) speed() float64 {
	return (float64(c.behind.pages) / c.behind.seconds) / (float64(c.alone.pages) / c.alone.seconds)
}

// checkRow returns an error if the framework's crawl alone cannot serve as a comparison, if a crawl
// disproves the row's least time, or if a row with mock proxies has missed its own bounds.
func (c comparison) checkRow(r row) error {
	switch {
	case c.alone.pages == 0:
		return fmt.Errorf("%s: the framework got no page alone, so it sets no bound", c.name)
	case r.pushesBack() && c.alone.rejected == 0:
		return fmt.Errorf("%s: the server rejected nothing, so the row tests nothing", c.name)
	case c.alone.beats(r) || c.behind.beats(r):
		return fmt.Errorf("%s: a crawl was faster than leastSeconds, so that figure is wrong", c.name)
	case r.Mocks == nil:
		return nil
	}

	mostSeconds := math.Inf(1)
	if c.isTimed() {
		mostSeconds = r.Mocks.MostTime * c.alone.seconds
	}
	mostTunnels := cmp.Or(r.Mocks.MostTunnels*float64(r.Pages), math.Inf(1))
	return boundsError(c.name, outOfBounds([]figure{
		{"pages", float64(c.behind.pages), float64(r.Pages), math.Inf(1)},
		{"seconds", c.behind.seconds, 0, mostSeconds},
		{"tunnels", float64(c.behind.tunnels), 0, mostTunnels},
	}))
}

func boundsError(name string, missed []string) error {
	if len(missed) == 0 {
		return nil
	}
	return fmt.Errorf("%s misses a bound: %s", name, strings.Join(missed, "; "))
}

func (c comparison) figures() []figure {
	none := math.Inf(1)
	figures := []figure{
		{"alone_pages", float64(c.alone.pages), 0, none},
		{"alone_rejected", float64(c.alone.rejected), 0, none},
		{"alone_seconds", c.alone.seconds, 0, none},
		{"pages", float64(c.behind.pages), 0, none},
		{"rejected", float64(c.behind.rejected), 0, none},
		{"seconds", c.behind.seconds, 0, none},
		{"speed", c.speed(), 0, none},
	}
	if c.mocked {
		figures = append(figures, figure{"tunnels", float64(c.behind.tunnels), 0, none})
	}
	if c.secondNight.seconds > 0 {
		figures = append(figures, c.secondNightFigures()...)
	}
	return figures
}

// secondNightFigures bounds the second night by the first: a quarter of its rejections, and 15% more time.
func (c comparison) secondNightFigures() []figure {
	return []figure{
		{"second_night_pages", float64(c.secondNight.pages), float64(c.rowPages), math.Inf(1)},
		{"second_night_rejected", float64(c.secondNight.rejected), 0, float64(c.behind.rejected) / 4},
		{"second_night_seconds", c.secondNight.seconds, 0, 1.15 * c.behind.seconds},
	}
}

func (c *comparison) add(other comparison) {
	c.alone = c.alone.plus(other.alone)
	c.behind = c.behind.plus(other.behind)
}

// frameworkSums adds up a framework's rows that have no mock proxies. A large gain in a row with
// mock proxies would hide a loss in these.
type frameworkSums struct {
	// total has all of those rows.
	total comparison
	// timed has only the rows whose times can be compared.
	timed comparison
}

func sumsOf(name string, rows []comparison) frameworkSums {
	sums := frameworkSums{total: comparison{name: name + "_total"}, timed: comparison{name: name + "_timed"}}
	for _, r := range rows {
		if r.mocked {
			continue
		}

		sums.total.add(r)
		if r.isTimed() {
			sums.timed.add(r)
		}
	}
	return sums
}

// missed describes each bound that the sums have missed.
func (s frameworkSums) missed() []string {
	return outOfBounds([]figure{
		{"total_pages", float64(s.total.behind.pages), float64(s.total.alone.pages), math.Inf(1)},
		{"timed_seconds", s.timed.behind.seconds, 0, mostFrameworkTime * s.timed.alone.seconds},
	})
}

// reportFramework prints the figures and a table of them. It returns an error if their sum has
// missed a bound.
func reportFramework(name string, rows []comparison) error {
	sums := sumsOf(name, rows)
	for _, sum := range []comparison{sums.total, sums.timed} {
		if sum.alone.seconds > 0 {
			rows = slices.Concat(rows, []comparison{sum})
		}
	}

	table := tabwriter.NewWriter(os.Stderr, 0, 0, 2, ' ', 0)
	fmt.Fprintf(table, "# ROW\tPAGES\tREJECTED\tSECONDS\tALONE PAGES\tALONE REJECTED\tALONE SECONDS\t"+
		"SPEED (GOAL %g)\tLEAST SECONDS\tPROXIES\n", frameworkSpeedGoal)
	for _, c := range rows {
		for _, f := range c.figures() {
			harness.Print(c.name+"_"+f.name, f.value)
		}
		fmt.Fprintln(table, c.tableLine())
	}

	return errors.Join(table.Flush(), boundsError(name, sums.missed()))
}

func (c comparison) tableLine() string {
	least := "-"
	if c.leastSeconds > 0 {
		least = fmt.Sprint(c.leastSeconds)
	}
	proxies := "local"
	if c.mocked {
		proxies = "mocks"
	}

	return fmt.Sprintf("# %s\t%d\t%d\t%.1f\t%d\t%d\t%.1f\t%.2f\t%s\t%s", c.name,
		c.behind.pages, c.behind.rejected, c.behind.seconds,
		c.alone.pages, c.alone.rejected, c.alone.seconds, c.speed(), least, proxies)
}
