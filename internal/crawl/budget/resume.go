package budget

import "time"

// maxResumedBytes keeps a status with an absurd amount from making the count overflow.
const maxResumedBytes = 1 << 62

// Resume raises the account of the Budget with that Spec.ID to what an earlier leader has written to
// its status: spent, in the period that began at periodStart. Repeating it changes nothing. It is
// ignored after StatusWritten, and an account from the store replaces it, because that is more exact.
func (b *Book) Resume(id string, periodStart time.Time, spent Spend, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()

	a := b.accountLocked(id)
	if a.ignoresStatus {
		return
	}

	spent.Bytes = min(max(spent.Bytes, 0), maxResumedBytes)
	// The status does not say whether its period was a day or a month. The amount belongs to each
	// current period that began no later. That includes a status from the future, because a clock
	// that is set back refills nothing.
	for _, p := range []Period{Day, Month} {
		t := a.current(p, now)
		if missing := spent.beyond(t.Spent); missing != (Spend{}) && !periodStart.Before(t.Start) {
			t.Spent = t.Spent.plus(missing)
			a.Began = time.Time{}
			b.dirty[id] = struct{}{}
		}
	}
}

// StatusWritten says that the status of the Budget with that Spec.ID now comes from this Book.
// Resuming from it would bring back the price of a request that has since turned out to be free.
func (b *Book) StatusWritten(id string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.accountLocked(id).ignoresStatus = true
}
