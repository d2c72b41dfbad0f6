package main

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
)

var errInterrupted = errors.New("the run was interrupted; the same command goes on where it has stopped")

// trials runs tests with the chosen conditions switched off.
type trials struct {
	conditions []condition
	// chosen maps the key of each chosen condition to its number.
	chosen   map[string]int
	progress *progress
}

// run begins with the quickest tests, because a condition that one test has noticed is not tried
// again. The generated worlds come last.
func (tr *trials) run(ctx context.Context, tests []test, longest time.Duration) error {
	if err := sideBySide(ctx, tests, tr.addBaseline); err != nil {
		return err
	}

	took := func(t test) time.Duration {
		b, _ := tr.progress.baselineOf(t)
		return b.Took
	}
	var ordinary, worlds []test
	for _, t := range slices.SortedFunc(slices.Values(tests), func(a, b test) int { return cmp.Compare(took(a), took(b)) }) {
		switch {
		case took(t) > longest:
		case t.isWorld:
			worlds = append(worlds, t)
		default:
			ordinary = append(ordinary, t)
		}
	}

	if len(ordinary)+len(worlds) == 0 {
		return errors.New("-longest leaves out every test")
	}
	return sideBySide(ctx, append(ordinary, worlds...), tr.try)
}

func sideBySide(ctx context.Context, tests []test, do func(context.Context, test) error) error {
	group, running := errgroup.WithContext(ctx)
	group.SetLimit(runtime.GOMAXPROCS(0))
	for _, t := range tests {
		group.Go(func() error {
			if err := running.Err(); err != nil {
				return err
			}
			return do(running, t)
		})
	}
	err := group.Wait()
	if ctx.Err() != nil {
		return errInterrupted // A test that was killed has not failed.
	}
	return err
}

func (tr *trials) addBaseline(ctx context.Context, t test) error {
	if _, known := tr.progress.baselineOf(t); known {
		return nil
	}

	start := time.Now()
	printed, decided, err := t.runUnchanged(ctx)
	if err != nil {
		return err
	}

	b := baseline{Took: time.Since(start), Untried: tr.keysOf(decided)}
	if t.isWorld {
		b.Outcome = string(printed)
	}
	tr.progress.addBaseline(t, b)
	return nil
}

func (tr *trials) try(ctx context.Context, t test) error {
	unchanged, _ := tr.progress.baselineOf(t)
	var open []int
	for _, key := range unchanged.Untried {
		number, isChosen := tr.chosen[key]
		f := tr.progress.findingOf(key)
		isSettled := f.NoticedBy != "" || (t.isWorld && f.Changes != "")
		if isChosen && !isSettled {
			open = append(open, number)
		}
	}

	limit := 3*time.Second + 4*unchanged.Took
	var needed []int
	for _, group := range groupsOf(open) {
		needed = append(needed, neededAmong(group, func(off []int) bool { return t.differsWithout(ctx, off, unchanged, limit) })...)
	}

	// A second run with a longer limit confirms each failure, so that a busy machine or an unlucky
	// schedule does not make a condition look needed.
	needed = slices.DeleteFunc(needed, func(number int) bool { return !t.differsWithout(ctx, []int{number}, unchanged, 2*limit) })
	if err := ctx.Err(); err != nil {
		return err
	}

	tr.progress.addTrial(t, tr.keysOf(open), tr.keysOf(needed))
	return nil
}

// groupsOf divides conditions into the sets that are switched off together. One condition can hide
// the effect of another, so the sets are small, and neighbours in the source get into different
// ones. A needed condition can still be missed, unless -only selects it alone.
func groupsOf(conditions []int) [][]int {
	const largestGroup = 4
	groups := make([][]int, (len(conditions)+largestGroup-1)/largestGroup)
	for i, number := range slices.Sorted(slices.Values(conditions)) {
		groups[i%len(groups)] = append(groups[i%len(groups)], number)
	}
	return groups
}

// neededAmong returns the conditions that make a test differ when they alone are off. Most tests
// need none of them, so it first switches off all at once, and halves the set only if the test then
// differs.
func neededAmong(conditions []int, differsWithout func([]int) bool) []int {
	if !differsWithout(conditions) {
		return nil
	}
	if len(conditions) == 1 {
		return slices.Clone(conditions)
	}
	half := len(conditions) / 2
	return append(neededAmong(conditions[:half], differsWithout), neededAmong(conditions[half:], differsWithout)...)
}

func (tr *trials) keysOf(numbers []int) []string {
	keys := make([]string, len(numbers))
	for i, number := range numbers {
		keys[i] = tr.conditions[number].key
	}
	return keys
}
