package usage

import (
	"maps"
	"slices"
	"time"
)

// An Archive counts only the hours and days with traffic towards these lengths, so that a clock
// that jumps forward cannot age its content.
const (
	// keepHours is how long an Archive keeps usage by the hour. After that, it adds each hour to
	// its day in UTC.
	keepHours = 2 * day
	// keepDays is how long an Archive keeps usage by the day.
	keepDays = 35 * day
)

// firstHourLocked returns the time from which every hour is kept.
func (a *Archive) firstHourLocked() time.Time { return a.current.start.Add(-keepHours) }

// firstDayLocked returns the time from which every day is kept.
func (a *Archive) firstDayLocked() time.Time { return a.current.start.Add(-keepDays).Truncate(day) }

// keptFromLocked returns the start of the oldest hour or day (span) that is kept, so that the
// earlier spans with traffic add up to length. It is never later than length ago.
func (a *Archive) keptFromLocked(span, length time.Duration) time.Time {
	from := a.current.start.Truncate(span)
	atLeast := from.Add(-length)
	for _, start := range slices.Backward(slices.Sorted(maps.Keys(a.active))) {
		if at := time.Unix(start, 0).Truncate(span); length > 0 && at.Before(from) {
			from, length = at, length-span
		}
	}
	return earlier(from, atLeast)
}

// ageLocked merges the hourly blocks beyond keepHours into daily blocks, and drops the blocks beyond
// keepDays.
func (a *Archive) ageLocked() {
	firstHour, firstDay := a.keptFromLocked(time.Hour, keepHours), a.keptFromLocked(day, keepDays)
	maps.DeleteFunc(a.active, func(start int64, _ struct{}) bool { return start < firstDay.Unix() })

	moved := map[period][][]byte{}
	for p, block := range maps.Clone(a.blocks) {
		switch {
		case !p.end().After(firstDay):
			a.putLocked(p, nil)
		case p.span == time.Hour && !p.end().After(firstHour):
			into := period{p.by, time.Unix(p.start, 0).Truncate(day).Unix(), day}
			moved[into] = append(moved[into], block)
			a.putLocked(p, nil)
		}
	}

	for p, hours := range moved {
		a.putLocked(p, combine(nil, append(hours, a.blocks[p])...))
	}
}
