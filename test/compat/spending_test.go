package compat

import (
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
)

// The sample is what two runs of epx run -f have left in the user's state directory.
func TestSpendingOfRuns_IsReadAndRewrittenWhole(t *testing.T) {
	for _, path := range glob(t, "test/compat/testdata/stored/*/epx-budgets/*.json") {
		stored := read(t, path)
		want := decodeJSON[map[string]struct {
			Start time.Time
			Spent budget.Spend
		}](t, stored)
		now := want["day"].Start.Add(time.Hour)

		var book budget.Book
		must(t, book.Joint("id").Merge([]byte(stored), now, func(rewritten []byte) error {
			if lost := missing("the account", decodeJSON[object](t, stored), decodeJSON[object](t, string(rewritten))); lost != "" {
				t.Error(lost)
			}
			return nil
		}))

		for name, period := range map[string]budget.Period{"day": budget.Day, "month": budget.Month} {
			got, _ := book.Status(&budget.Spec{ID: "id", Period: period}, now)
			if got.Spent != want[name].Spent || got.Spent.Cost == 0 {
				t.Errorf("%s: the %s has %+v, want %+v", path, name, got.Spent, want[name].Spent)
			}
		}
	}
}
