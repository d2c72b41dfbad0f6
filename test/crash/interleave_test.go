package crash

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// cell is a scenario on one kind of backend, with the depth to which its schedules are explored.
type cell struct {
	scenario scenario
	kind     providertest.Kind
	vis      visibility
	allowed  allowance
}

func (c cell) String() string {
	return fmt.Sprintf("%s/%s/%s/%d+%d", c.scenario.name, c.kind, c.vis.name, c.allowed.switches, c.allowed.disruptions)
}

func delays() []visibility {
	return []visibility{{name: "at once"}, {name: "after 20 s", delay: 20 * time.Second}}
}

func (c cell) new() *operatorPair {
	d := newOperatorPair(c.kind, c.vis, c.scenario)
	d.left = c.allowed
	return d
}

// explore plays all schedules of c. It ends a schedule early at a state that has already been explored.
func (c cell) explore(t *testing.T, known seen) (runs, most int) {
	t.Helper()
	s := &script{}
	for more := true; more; runs++ {
		d := c.new()
		err := d.play(s, func() bool { return len(s.taken) >= len(s.planned) && known.before(d.state(), d.left) })
		d.close()
		if err != nil {
			c.report(t, s.taken, err)
			return runs, most
		}

		most = max(most, d.maxVisible)
		var next decisions
		next, more = s.following()
		s = &script{planned: next}
	}
	return runs, most
}

// replay plays one schedule.
func (c cell) replay(ds decisions, log func(string, ...any)) error {
	d := c.new()
	defer d.close()
	d.log = log
	return d.play(&script{planned: ds}, func() bool { return false })
}

// report logs a failed schedule, after removing the decisions that the failure does not need.
func (c cell) report(t *testing.T, ds decisions, err error) {
	t.Helper()
	silent := func(string, ...any) {}
	ds = shorten(ds, func(fewer decisions) bool { return c.replay(fewer, silent) != nil })
	last := c.replay(ds, t.Logf)
	t.Errorf("%v\nas shortened: %v\nto replay: CRASH_SCHEDULE='%s:%s' go test -run TestSchedule$ ./test/crash", err, last, c, ds)
}

// TestInterleavings runs two operators on one Proxy, and plays every order of their accesses up to
// a bound.
func TestInterleavings(t *testing.T) {
	t.Parallel()
	var total atomic.Int64
	t.Cleanup(func() { t.Logf("interleavings total runs=%d", total.Load()) })
	for _, p := range scenarios() {
		t.Run(p.name, func(t *testing.T) {
			t.Parallel()
			n, most := p.explore(t)
			total.Add(int64(n))
			if sampled() || t.Failed() {
				return
			}
			if n < p.least {
				t.Errorf("%d schedules, at least %d belong to this plot", n, p.least)
			}
			if p.overdue && most < 2 {
				t.Error("no schedule made a second instance appear")
			}
		})
	}
}

// explore plays all cells of p. It returns the number of schedules, and the largest number of
// instances that existed at once.
func (p scenario) explore(t *testing.T) (runs, most int) {
	t.Helper()
	known, at := seen{}, ""
	for _, c := range p.cells() {
		if sampled() && (c.kind != providertest.KindGCP || c.vis.delay > 0 || c.allowed != allowance{1, 0}) {
			// Only one operator runs at a time, so there is no data race to find, and a sample is
			// enough.
			continue
		}
		if where := string(c.kind) + c.vis.name; where != at {
			known, at = seen{}, where
		}
		n, m := c.explore(t, known)
		t.Logf("interleavings flow=%q kind=%s visible=%q switches=%d oddities=%d runs=%d",
			p.name, c.kind, c.vis.name, c.allowed.switches, c.allowed.disruptions, n)
		runs, most = runs+n, max(most, m)
	}
	return runs, most
}

// TestRandomSchedules plays random schedules beyond the bound of TestInterleavings, with longer
// scenarios and many switches and disruptions. CRASH_SEED selects other schedules.
func TestRandomSchedules(t *testing.T) {
	t.Parallel()
	seed, each := crashSeed(t), 8
	if sampled() {
		each = 1
	}

	for _, p := range append(scenarios(), longScenarios()...) {
		for _, kind := range providertest.Kinds() {
			for _, vis := range delays() {
				c := cell{p, kind, vis, allowance{switches: 8, disruptions: 4}}
				t.Run(c.String(), func(t *testing.T) {
					t.Parallel()
					for i := range uint64(each) {
						c.playRandom(t, seed, i)
					}
				})
			}
		}
	}
}

func (c cell) playRandom(t *testing.T, seed, i uint64) {
	t.Helper()
	d := c.new()
	defer d.close()
	by := &randomDecider{Rand: rand.New(rand.NewPCG(seed, i))}
	if err := d.play(by, func() bool { return false }); err != nil {
		c.report(t, by.taken, fmt.Errorf("seed %d, run %d: %w", seed, i, err))
	}
}

// TestSameDecisionsSameRun checks that runs are deterministic. Otherwise no schedule could be
// replayed, and no state could be recognized as already explored.
func TestSameDecisionsSameRun(t *testing.T) {
	t.Parallel()
	for i, p := range longScenarios() {
		var traces [2]string
		for j := range traces {
			c := cell{p, providertest.KindGCP, delays()[1], allowance{switches: 8, disruptions: 4}}
			d := c.new()
			err := d.play(&randomDecider{Rand: rand.New(rand.NewPCG(1, uint64(i)))}, func() bool {
				traces[j] += fmt.Sprintln(d.state())
				return false
			})
			d.close()
			traces[j] += fmt.Sprint(err, d.backend.Instances())
		}
		if traces[0] != traces[1] {
			t.Errorf("%s: two runs with the same decisions differ", p.name)
		}
	}
}

// TestSchedule replays the schedule in CRASH_SCHEDULE, in the format that a failure prints.
func TestSchedule(t *testing.T) {
	t.Parallel()
	text := os.Getenv("CRASH_SCHEDULE")
	if text == "" {
		t.Skip("CRASH_SCHEDULE is not set")
	}

	c, ds, err := parseSchedule(text)
	if err != nil {
		t.Fatal(err)
	}
	if err := c.replay(ds, t.Logf); err != nil {
		t.Error(err)
	}
}

func parseSchedule(text string) (c cell, ds decisions, err error) {
	name, list, _ := strings.Cut(text, ":")
	parts := strings.Split(name, "/")
	if len(parts) != 4 {
		return c, nil, fmt.Errorf("CRASH_SCHEDULE=%q: want plot/kind/visibility/switches+oddities:decisions", text)
	}
	if _, err := fmt.Sscanf(parts[3], "%d+%d", &c.allowed.switches, &c.allowed.disruptions); err != nil {
		return c, nil, fmt.Errorf("CRASH_SCHEDULE=%q: %w", text, err)
	}

	for _, p := range append(scenarios(), longScenarios()...) {
		for _, kind := range providertest.Kinds() {
			for _, vis := range delays() {
				if c.scenario, c.kind, c.vis = p, kind, vis; c.String() == name {
					ds, err = parseDecisions(list)
					return c, ds, err
				}
			}
		}
	}

	return c, nil, fmt.Errorf("CRASH_SCHEDULE=%q: there is no %q", text, name)
}

func crashSeed(t *testing.T) uint64 {
	t.Helper()
	text := os.Getenv("CRASH_SEED")
	if text == "" {
		return 1
	}
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil {
		t.Fatalf("CRASH_SEED=%q: %v", text, err)
	}
	return n
}
