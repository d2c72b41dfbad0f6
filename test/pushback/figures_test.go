package pushback_test

import (
	"fmt"
	"math"
	"slices"
	"testing"
)

// outcomes has the outcomes of the worlds of one family.
type outcomes []outcome

func (all outcomes) sum(of func(outcome) float64) (sum float64) {
	for _, o := range all {
		sum += of(o)
	}
	return sum
}

// quantile returns the value that this share of the worlds do not exceed.
func (all outcomes) quantile(share float64, of func(outcome) float64) float64 {
	var values []float64
	for _, o := range all {
		values = append(values, of(o))
	}
	slices.Sort(values)
	position := share * float64(len(values)-1)
	return (values[int(position)] + values[int(math.Ceil(position))]) / 2
}

func (all outcomes) median(of func(outcome) float64) float64 { return all.quantile(0.5, of) }

// share returns the part of the worlds for which has is true.
func (all outcomes) share(has func(outcome) bool) float64 {
	return all.count(has) / float64(len(all))
}

func (all outcomes) count(has func(outcome) bool) (count float64) {
	for _, o := range all {
		if has(o) {
			count++
		}
	}
	return count
}

func fallsShort(o outcome) bool  { return o.FallsShort }
func missesAPage(o outcome) bool { return o.Lost > 0 }

// The ratios add 1 to both sides, so that a peer without a rejection causes no division by 0.
func timeVsPeer(o outcome) float64       { return (o.Seconds + 1) / (o.Peer.Seconds + 1) }
func rejectionsVsPeer(o outcome) float64 { return (o.Rejections + 1) / (o.Peer.Rejections + 1) }

func printFigure(name string, value float64) { fmt.Printf("bench %s %.3g\n", name, value) }

// limit has the two thresholds of a figure. Unchanged code stays within bound in every run, and
// exceeding it fails the test. goal is only printed.
type limit struct{ bound, goal float64 }

// sampled returns the limit for a share of that many worlds. usual is the share in a large run.
// Unchanged code can miss the goal by chance in a small sample, so the bound is at least three
// standard deviations above the usual share.
func sampled(worlds int, usual, goal float64) limit {
	deviation := math.Sqrt(usual * (1 - usual) / float64(worlds))
	return limit{bound: max(goal, usual+3*deviation), goal: goal}
}

// check prints a figure with its bound and its goal, and returns an error if it exceeds the bound.
func (l limit) check(name string, value float64) error {
	printFigure(name, value)
	// A single world is run in order to understand it, and has no meaningful share or median.
	if *worlds == 1 {
		return nil
	}

	fmt.Printf("# %s: at most %.3g (goal: %.3g)\n", name, l.bound, l.goal)
	if value > l.bound {
		return fmt.Errorf("%s is %.3g, and its bound is %.3g", name, value, l.bound)
	}
	return nil
}

func atMost(t *testing.T, name string, value float64, l limit) {
	t.Helper()
	if err := l.check(name, value); err != nil {
		t.Error(err)
	}
}

// bound returns a limit whose goal equals its bound.
func bound(most float64) limit { return limit{most, most} }

// shareAtMost checks the part of the worlds for which has is true. usual and goal are as in sampled.
func (all outcomes) shareAtMost(t *testing.T, name string, has func(outcome) bool, usual, goal float64) {
	t.Helper()
	atMost(t, name, all.share(has), sampled(len(all), usual, goal))
}

// withPools collects the outcomes of the families that can spend money. Needless spending is too
// rare to have a separate bound in each family.
var withPools outcomes

func (all outcomes) noteSpending(family string) {
	printFigure(family+"_with_needless_purchase", all.count(func(o outcome) bool { return o.NeedlessPurchase }))
	printFigure(family+"_with_needless_vendor_page", all.count(func(o outcome) bool { return o.NeedlessVendorPage }))
	withPools = append(withPools, all...)
}

func checkNeedlessSpending() error {
	const usual, most = 0.003, 0.01
	if len(withPools) == 0 {
		return nil
	}
	share := withPools.share(func(o outcome) bool { return o.NeedlessPurchase || o.NeedlessVendorPage })
	return limit{bound: sampled(len(withPools), usual, most).bound}.check("pools_share_with_needless_spending", share)
}
