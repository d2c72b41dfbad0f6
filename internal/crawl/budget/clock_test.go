package budget_test

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
)

// jump sets the clock, and restarts the operator so that only what it has stored counts. It then
// runs until all is spent, and returns how much that was.
func (w *world) jump(days int) int64 {
	before := w.billed
	w.now = w.now.AddDate(0, 0, days)
	w.gateways = []*gateway{w.newGateway(10)}
	w.restartOperator()
	w.run(6 * time.Minute)
	return w.billed - before
}

func TestAJumpOfTheClockFundsNoPeriodTwiceAndDelaysNoRefill(t *testing.T) {
	type step struct {
		days  int
		spent int64
	}

	for name, steps := range map[string][]step{
		"forward and back, and then the next day": {{3, 1000}, {-3, 0}, {1, 1000}},
		"the same jump twice":                     {{3, 1000}, {-3, 0}, {3, 0}, {-3, 0}},
		"back and forward":                        {{-3, 0}, {3, 0}, {1, 1000}},
		"a start with a fast clock":               {{-3, 0}, {1, 1000}},
	} {
		w := newWorld(1000, 10)
		w.run(time.Minute)
		for i, s := range steps {
			spent := w.jump(s.days)
			today, _ := budget.Day.Around(w.now)
			if start := w.status().PeriodStart; spent != s.spent || !start.Equal(today) {
				t.Errorf("%s, step %d: on %s, %d bytes were sent in the period of %s; want %d",
					name, i, today, spent, start, s.spent)
			}
		}
	}
}

func TestTheReserveOfADeadGatewayLapsesAfterTheClockIsSetBack(t *testing.T) {
	w := newWorld(1000, 0)
	w.run(time.Minute)
	w.now = w.now.Add(-2 * time.Hour)
	w.gateways = []*gateway{w.newGateway(0)}
	w.run(6 * time.Minute)
	if reserve := w.gateways[0].Spending(w.now).Reserve; reserve != 500 {
		t.Errorf("the only gateway has a reserve of %d, want 500", reserve)
	}
}

func TestWhatIsSpentWhileTheClockIsSlowStaysSpent(t *testing.T) {
	w := newWorld(1000, 10)
	w.run(4 * time.Second)
	w.jump(-3)
	if spent := w.jump(3); spent != 0 {
		t.Errorf("%d bytes were sent after the clock was corrected", spent)
	}
}
