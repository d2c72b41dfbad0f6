// Package attention tells the owner of epx up or epx serve what has happened while nobody looked. A
// Tracker decides when something begins and ceases to need attention, Conclusions decides when a
// site is worth an entry, events.go has the log of both, and a Webhook posts them.
package attention

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	// An item begins when it has lasted for settle, and ends when it has been absent for its quiet time.
	settle = 10 * time.Second
	// The quiet time doubles whenever an item returns within longestQuiet of its end, so one that
	// flaps soon stays open.
	firstQuiet, longestQuiet = 30 * time.Second, time.Hour
)

// Change is the beginning or the end of an item.
type Change struct {
	Item
	// Lasted is zero for a beginning.
	Lasted time.Duration
}

// String returns the change in words. An end has no details, because those would read like a new alarm.
func (c Change) String() string {
	if c.Lasted > 0 {
		return fmt.Sprintf("No longer needs attention, after %s: %s", c.Lasted.Round(time.Second), c.Subject)
	}
	return "Needs attention: " + c.Text
}

type state int

const (
	// closed is the state of an item that is not announced, or no longer.
	closed state = iota
	// settling is that of one that has appeared.
	settling
	// open is that of one that has been announced, and fading that of an open one that is absent.
	open
	fading
)

// record is what a Tracker knows of one subject.
type record struct {
	Item
	state state
	since time.Time
	// began and seen are when the item appeared and when it was last present.
	began, seen time.Time
	// quiet is zero until the item has been open, and ended is when it last ended.
	quiet time.Duration
	ended time.Time
	// told has the reasons that were announced since the item began.
	told []string
}

// Tracker turns samples of the items into changes. The zero value is ready.
type Tracker struct{ records map[string]*record }

// Update takes all current items, and returns the changes in the order of their subjects.
func (t *Tracker) Update(now time.Time, items []Item) (changes []Change) {
	if t.records == nil {
		t.records = map[string]*record{}
	}
	present := map[string]bool{}
	for _, item := range items {
		if t.records[item.Subject] == nil {
			t.records[item.Subject] = &record{}
		}
		if !present[item.Subject] {
			t.records[item.Subject].Item = item
		}
		present[item.Subject] = true
	}

	for _, subject := range slices.Sorted(maps.Keys(t.records)) {
		r := t.records[subject]
		before := r.state
		r.advance(now, present[subject])
		switch {
		case r.state == open && !slices.Contains(r.told, r.Reason):
			r.told = append(r.told, r.Reason)
			changes = append(changes, Change{Item: r.Item})
		case r.state == closed && before == fading:
			changes = append(changes, Change{Item: r.Item, Lasted: r.seen.Sub(r.began)})
		case r.state == closed && now.Sub(r.ended) >= longestQuiet:
			delete(t.records, subject)
		}
	}
	return changes
}

func (r *record) advance(now time.Time, present bool) {
	enter := func(s state) {
		r.state = s
		r.since = now
	}

	if present {
		r.seen = now
	}
	switch lasted := now.Sub(r.since); {
	case r.state == closed && present:
		enter(settling)
		r.began = now
	case r.state == settling && !present:
		enter(closed)
	case r.state == settling && lasted >= settle:
		enter(open)
		r.told = nil
		r.quiet = backoff.Doubling{First: firstQuiet, Limit: longestQuiet}.Next(r.quiet)
	case r.state == open && !present:
		enter(fading)
	case r.state == fading && present:
		enter(open)
	case r.state == fading && lasted >= r.quiet:
		enter(closed)
		r.ended = now
	}
}
