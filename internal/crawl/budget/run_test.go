package budget_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
)

func TestTheBudgetOfARunRefillsNeitherAtMidnightNorWithANewMonth(t *testing.T) {
	w := newWorld(1000, 10)
	w.spec.Period = budget.Run
	w.now = time.Date(2027, 12, 31, 23, 59, 55, 0, time.UTC)
	w.run(8 * time.Second)
	if w.book.IsSpentForGood(w.spec) {
		t.Errorf("it is spent after %d of 1000 bytes", w.billed)
	}

	for _, days := range []int{0, 1, 40, -400} {
		w.now = w.now.AddDate(0, 0, days)
		w.run(time.Minute)
		w.book.Changes(false, w.now)
		if w.billed != 1000 || w.status().Spent.Bytes != 1000 || !w.book.IsSpentForGood(w.spec) {
			t.Errorf("on %s, %d bytes are billed, and the status is %+v", w.now, w.billed, w.status())
		}
	}
}

func TestTheBudgetOfARunIsNotSpentForGoodWhileAPriceMayBeReleased(t *testing.T) {
	w := newWorldOfRequests(10, 1)
	w.spec.Period = budget.Run
	g := w.gateways[0]
	w.now = time.Date(2027, 1, 31, 23, 59, 59, 0, time.UTC)
	g.Hold(10)
	w.run(time.Second - tick)
	if w.book.IsSpentForGood(w.spec) || w.status().Remaining != 0 {
		t.Errorf("a pending price must stop the traffic, but not the run: %+v", w.status())
	}

	g.Release(10)
	g.Charge(budget.Spend{Cost: 3})
	w.run(time.Second)
	w.wantSpent(t, "after a release at midnight", 3)
}
