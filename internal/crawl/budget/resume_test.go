package budget_test

import (
	"math"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
)

func spentIn(w *world, p budget.Period) budget.Spend {
	spec := *w.spec
	spec.Period = p
	status, _ := w.book.Status(&spec, w.now)
	return status.Spent
}

func TestResume_CountsTheStatusInThePeriodsThatHaveNotEnded(t *testing.T) {
	day := func(month time.Month, day int) time.Time { return time.Date(2027, month, day, 0, 0, 0, 0, time.UTC) }
	spent := budget.Spend{Bytes: 70, Cost: 7}
	for name, c := range map[string]struct {
		periodStart time.Time
		day, month  budget.Spend
	}{
		"today":                     {day(1, 30), spent, spent},
		"yesterday":                 {day(1, 29), budget.Spend{}, spent},
		"this month":                {day(1, 1), budget.Spend{}, spent},
		"last month":                {day(0, 1), budget.Spend{}, budget.Spend{}},
		"a clock that was set back": {day(3, 1), spent, spent},
	} {
		w := newWorld(100)
		for range 2 {
			w.book.Resume(w.spec.ID, c.periodStart, spent, w.now)
		}
		if day, month := spentIn(w, budget.Day), spentIn(w, budget.Month); day != c.day || month != c.month {
			t.Errorf("%s: the day has %+v and the month %+v, want %+v and %+v", name, day, month, c.day, c.month)
		}
	}
}

func TestResume_FollowsTheStatusUntilItIsTheBooksOwn(t *testing.T) {
	w := newWorld(100)
	today, _ := budget.Day.Around(w.now)
	resume := func(bytes, want int64) {
		t.Helper()
		w.book.Resume(w.spec.ID, today, budget.Spend{Bytes: bytes}, w.now)
		if got := spentIn(w, budget.Day).Bytes; got != want {
			t.Fatalf("after a status with %d bytes, %d are spent, want %d", bytes, got, want)
		}
	}

	resume(math.MinInt64, 0)
	resume(10, 10)
	resume(30, 30)
	resume(20, 30)
	w.book.StatusWritten(w.spec.ID)
	resume(50, 30)
}

func TestResume_FillsAnEmptyStoreAndYieldsToAStoredAccount(t *testing.T) {
	w := newWorld(100)
	today, _ := budget.Day.Around(w.now)
	w.book.Resume(w.spec.ID, today, budget.Spend{Bytes: 30}, w.now)
	stored := w.book.Changes(false, w.now)

	w.book = &budget.Book{}
	w.book.Resume(w.spec.ID, today, budget.Spend{Bytes: 40}, w.now)
	w.book.Restore(stored)
	w.book.Resume(w.spec.ID, today, budget.Spend{Bytes: 50}, w.now)
	if got := spentIn(w, budget.Day).Bytes; got != 30 {
		t.Errorf("%d bytes are spent, want the 30 of the store", got)
	}
}
