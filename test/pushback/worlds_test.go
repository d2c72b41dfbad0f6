package pushback_test

import (
	"flag"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var (
	firstSeed = flag.Int("seed", 0, "the seed of the first generated world")
	worlds    = flag.Int("worlds", 0, "how many worlds to generate, as make bench-worlds does")
	everyLine = flag.Bool("all", false, "print every generated world, and not only those that fall short")
)

// comparison has the crawls of one generated world.
type comparison struct {
	seed       int
	site       *traits
	ours, loop *result
}

func (c *comparison) lost(r *result) int { return c.site.wanted() - r.delivered }

// took counts only the pages that can be had.
func (c *comparison) took(r *result) float64 {
	if c.lost(r) > 0 {
		return r.took.Seconds()
	}
	return r.lastPage.Seconds()
}

func (c *comparison) fallsShort() bool {
	return c.lost(c.ours) > 0 || c.took(c.ours) > 1.5*c.took(c.loop)+30
}

func (c *comparison) String() string {
	describe := func(r *result) string {
		text := fmt.Sprintf("%d lost, %.0f s, %d of %d requests rejected", c.lost(r), c.took(r), r.rejected, r.requests)
		if len(r.failures) > 0 {
			text += fmt.Sprint(", failures ", r.failures)
		}
		if len(r.findings) > 0 {
			text += fmt.Sprint(", findings ", r.findings)
		}
		return text
	}
	return fmt.Sprintf("seed %d: %s; the loop: %s; %v", c.seed, describe(c.ours), describe(c.loop), c.site)
}

// crawlWithGateway also returns the result of a crawl that has failed its audit, so that a long run still prints its figures.
func crawlWithGateway(t *testing.T, s setup) (r *result) {
	t.Run("gateway", func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, s)
			defer w.stop()
			r = w.crawl()
		})
	})
	if r == nil {
		t.FailNow()
	}
	return r
}

// compare gives each crawler its own copy of the site, because a limiter has state.
func compare(t *testing.T, seed int, generate func(seed int) *traits) *comparison {
	c := &comparison{seed: seed, site: generate(seed)}
	c.ours = crawlWithGateway(t, c.site.setup)
	synctest.Test(t, func(t *testing.T) { c.loop = crawlWithLoop(t.Context(), &generate(seed).setup, c.site.wanted()) })
	return c
}

// inEveryWorld calls run for so many seeds, side by side, and returns the results in their order.
func inEveryWorld[T any](t *testing.T, count int, run func(t *testing.T, seed int) T) []T {
	if count == 0 {
		t.Skip("runs in make bench-worlds")
	}
	results, slots := make([]T, count), make(chan struct{}, runtime.GOMAXPROCS(0))
	var running sync.WaitGroup
	var finished atomic.Int64
	for i := range results {
		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			t.Run(fmt.Sprint("seed ", *firstSeed+i), func(t *testing.T) {
				results[i] = run(t, *firstSeed+i)
				finished.Add(1)
			})
		})
	}
	running.Wait()
	if finished.Load() < int64(count) {
		t.FailNow()
	}
	return results
}

func median(values []float64) float64 {
	slices.Sort(values)
	return (values[(len(values)-1)/2] + values[len(values)/2]) / 2
}

func printFigure(name string, value float64) { fmt.Printf("bench %s %.3g\n", name, value) }

// printsEveryWorld reports whether the worlds that do not fall short are printed too.
func printsEveryWorld() bool { return *everyLine || *worlds == 1 }

// atMost prints a figure, and fails if it exceeds its bound.
func atMost(t *testing.T, name string, value, bound float64) {
	printFigure(name, value)
	if value > bound {
		t.Errorf("%s is %.3g, and its bound is %g", name, value, bound)
	}
}

// worldFigures has the shares of the worlds that are worse than the loop or miss a page, and two medians against the loop.
type worldFigures struct {
	worse, incomplete, time, rejected float64
	advice                            adviceScore
}

func compareWorlds(t *testing.T, count int, generate func(seed int) *traits) worldFigures {
	began := time.Now()
	all := inEveryWorld(t, count, func(t *testing.T, seed int) *comparison { return compare(t, seed, generate) })
	var short, incomplete float64
	var times, rejections []float64
	var advice adviceScore
	for _, c := range all {
		advice.add(t, c.seed, c.ours, c.site.truths(), c.site)
		if c.fallsShort() {
			short++
			fmt.Println("falls short:", c)
		} else if printsEveryWorld() {
			fmt.Println("as good:", c)
		}
		if c.lost(c.ours) > 0 {
			incomplete++
		}
		times = append(times, (c.took(c.ours)+1)/(c.took(c.loop)+1))
		rejections = append(rejections, float64(c.ours.rejected+1)/float64(c.loop.rejected+1))
	}
	fmt.Printf("As good as the loop in %.0f of %d worlds. That took %.0f s.\n", float64(len(all))-short, len(all), time.Since(began).Seconds())
	return worldFigures{short / float64(len(all)), incomplete / float64(len(all)), median(times), median(rejections), advice}
}

func TestWorlds_TheGatewayIsAsGoodAsARetryLoop(t *testing.T) {
	got := compareWorlds(t, *worlds, generate)
	atMost(t, "worlds_share_worse_than_loop", got.worse, 0.05)
	atMost(t, "worlds_share_with_missing_page", got.incomplete, 0.02)
	atMost(t, "worlds_median_time_vs_loop", got.time, 1.1)
	atMost(t, "worlds_median_rejected_vs_loop", got.rejected, 0.4)
	got.advice.check(t, "worlds", mostFalse)
}

// The order of goroutines can change the result of any one world, so the bounds are on all together, and far from the usual figures.
func TestFixedWorldsAreAboutAsGoodAsWithARetryLoop(t *testing.T) {
	const count, mostPages = 36, 120
	got := compareWorlds(t, count, func(seed int) *traits {
		g := generate(seed)
		g.shorten(mostPages)
		if seed >= count/2 {
			g.flaky = drawFlakyExits(seed)
			g.drawCrawler(seed)
		}
		return g
	})
	t.Logf("%+v", got)
	if got.worse > 0.25 || got.incomplete > 0.12 || got.time > 1.5 {
		t.Error("the figures exceed their bounds")
	}
}
