package crash

import (
	"fmt"
	"iter"
	"math/rand/v2"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// task is work that runs only when its scheduler lets it, from one parking place to the next. It is
// a coroutine, and never runs at the same time as its scheduler or another task. So the order in
// which tasks are resumed determines a run.
type task struct {
	next func() (string, bool)
	stop func()
	at   string // where it is parked, or "" before its first step
}

// newTask returns a task that runs body. body must call park, from its own goroutine, wherever
// other tasks may run.
func newTask(body func(park func(place string))) *task {
	t := &task{}
	t.next, t.stop = iter.Pull(func(yield func(string) bool) {
		defer func() {
			if r := recover(); r != nil {
				if _, ok := r.(died); !ok {
					// The original stack would be lost when the panic leaves the coroutine.
					panic(fmt.Sprintf("%v\n%s", r, debug.Stack()))
				}
			}
		}()
		body(func(place string) {
			if !yield(place) {
				// The task was killed while it was parked, so none of its later code runs.
				panic(died{})
			}
		})
	})
	return t
}

// step runs the task to its next parking place.
func (t *task) step() {
	place, ok := t.next()
	if !ok {
		panic("the task has ended")
	}
	t.at = place
}

// decider makes the decisions of a run. The choice 0 always means to continue as before.
type decider interface {
	// decide picks one of n choices.
	decide(n int) int
}

// decisions are the choices of one run. Their text form can be pasted into CRASH_SCHEDULE.
type decisions []int

func (ds decisions) String() string {
	end := len(ds)
	for end > 0 && ds[end-1] == 0 {
		end--
	}

	text := make([]string, end)
	for i, d := range ds[:end] {
		text[i] = strconv.Itoa(d)
	}
	return strings.Join(text, ",")
}

func parseDecisions(text string) (ds decisions, err error) {
	if text == "" {
		return nil, nil
	}
	for part := range strings.SplitSeq(text, ",") {
		d, err := strconv.Atoi(part)
		if err != nil || d < 0 {
			return nil, fmt.Errorf("decision %q is not a number from 0", part)
		}
		ds = append(ds, d)
	}
	return ds, nil
}

// script makes the planned decisions, and then always chooses 0. It records how many choices each
// decision had.
type script struct {
	planned decisions
	taken   decisions
	ways    []int
}

func (s *script) decide(n int) int {
	d := 0
	if i := len(s.taken); i < len(s.planned) {
		d = min(s.planned[i], n-1)
	}
	s.taken, s.ways = append(s.taken, d), append(s.ways, n)
	return d
}

// following returns the decisions for the next run of a depth-first search. ok is false after the
// last run.
func (s *script) following() (next decisions, ok bool) {
	for i, v := range slices.Backward(s.taken) {
		if v+1 < s.ways[i] {
			return append(s.taken[:i:i], v+1), true
		}
	}
	return nil, false
}

// randomDecider decides at random, and usually chooses 0.
type randomDecider struct {
	*rand.Rand
	taken decisions
}

func (d *randomDecider) decide(n int) int {
	way := 0
	if n > 1 && d.IntN(6) == 0 {
		way = 1 + d.IntN(n-1)
	}
	d.taken = append(d.taken, way)
	return way
}

// allowance limits the switches and disruptions in a run. The test's messages call disruptions
// oddities.
type allowance struct {
	switches    int // changes to the other operator while the current one could continue
	disruptions int // clock jumps during a reconcile, stale caches, lost responses, crashes
}

func (a allowance) covers(b allowance) bool {
	return a.switches >= b.switches && a.disruptions >= b.disruptions
}

func (a allowance) less(b allowance) allowance {
	return allowance{a.switches - b.switches, a.disruptions - b.disruptions}
}

// seen holds the explored states, each with the allowances that remained in it.
type seen map[fingerprint][]allowance

// before reports whether everything that can follow from state has been or is being explored. If
// not, it records the state.
func (s seen) before(state fingerprint, left allowance) bool {
	for _, a := range s[state] {
		if a.covers(left) {
			return true
		}
	}
	s[state] = append(s[state], left)
	return false
}

// shorten sets as many decisions as possible to 0 while the run still fails.
func shorten(ds decisions, fails func(decisions) bool) decisions {
	for again := true; again; {
		again = false
		for i, d := range ds {
			if d == 0 {
				continue
			}
			fewer := append(decisions{}, ds...)
			if fewer[i] = 0; fails(fewer) {
				ds, again = fewer, true
			}
		}
	}
	return ds
}
