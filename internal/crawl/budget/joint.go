package budget

import (
	"encoding/json/v2"
	"errors"
	"time"
)

// ErrDamaged says that a stored account cannot be read.
var ErrDamaged = errors.New("the account is damaged")

// Joint connects one account of a Book with a stored account to which the Books of other processes
// add too. That has the format of the store's entries, without gateways. A Joint is not safe for
// concurrent use.
type Joint struct {
	book *Book
	id   string
	// added is how much of the Book's own spending the stored account has.
	added Spend
	// addedAt is the time of the last Merge that has saved, or zero before the first.
	addedAt time.Time
}

// Joint returns the Joint of the Budget with that Spec.ID.
func (b *Book) Joint(id string) *Joint { return &Joint{book: b, id: id} }

// Merge adds what the Book has spent since the last call to the stored account, which is nil if
// there is none yet, and gives the sum to the Book. It calls save with the new content if that
// differs, and at the first call. No other process may change the stored account meanwhile. After an
// error, the next call adds the same spending. Errors: ErrDamaged, and those of save.
func (j *Joint) Merge(stored []byte, now time.Time, save func([]byte) error) error {
	var sum account
	if stored != nil && (json.Unmarshal(stored, &sum) != nil || !sum.plausible()) {
		return ErrDamaged
	}

	if own := j.ownSpending(); own != j.added || j.addedAt.IsZero() {
		j.addTo(&sum, own, now)
		data, err := json.Marshal(&sum)
		if err != nil {
			return err
		}
		if err := save(data); err != nil {
			return err
		}
		j.added = own
		j.addedAt = now
	}

	j.book.mu.Lock()
	defer j.book.mu.Unlock()

	a := j.book.accountLocked(j.id)
	j.addTo(&sum, a.run.Spent, now) // The Book has gone on counting during save.
	a.Began = sum.Began
	a.Day, a.LeftDays = sum.Day, sum.LeftDays
	a.Month, a.LeftMonths = sum.Month, sum.LeftMonths
	return nil
}

// ownSpending returns all that the Book has counted itself.
func (j *Joint) ownSpending() Spend {
	j.book.mu.Lock()
	defer j.book.mu.Unlock()
	return j.book.accountLocked(j.id).run.Spent
}

// addTo gives sum the part of own that the stored account lacks. The cost falls if a request has
// turned out to be free.
func (j *Joint) addTo(sum *account, own Spend, now time.Time) {
	sum.refundPending(share{Seen: j.addedAt, Pending: j.added.beyond(own).Cost}, now)
	sum.charge(own.beyond(j.added), now)
}
