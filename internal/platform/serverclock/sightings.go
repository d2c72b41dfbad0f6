package serverclock

import (
	"maps"
	"time"
)

// forgetAfter is when a timestamp that no caller has asked about is forgotten.
const forgetAfter = time.Hour

// timestamp identifies one timestamp of one object.
type timestamp struct {
	uid          string
	microseconds int64
}

type sighting struct{ first, last time.Time }

// firstSightings remembers when this process first saw some timestamps, on the monotonic clock.
type firstSightings struct {
	seen    map[timestamp]sighting
	sweptAt time.Time
}

// add begins to remember t, unless it is known already.
func (f *firstSightings) add(t timestamp, now time.Time) {
	if f.seen == nil {
		f.seen = map[timestamp]sighting{}
	}
	if _, known := f.seen[t]; !known {
		f.seen[t] = sighting{first: now, last: now}
	}
}

// since returns how long ago t was added, or 0 if it is unknown.
func (f *firstSightings) since(t timestamp, now time.Time) (elapsed time.Duration) {
	if s, known := f.seen[t]; known {
		f.seen[t] = sighting{first: s.first, last: now}
		elapsed = now.Sub(s.first)
	}

	if now.Sub(f.sweptAt) >= forgetAfter {
		f.sweptAt = now
		maps.DeleteFunc(f.seen, func(_ timestamp, s sighting) bool { return now.Sub(s.last) >= forgetAfter })
	}
	return elapsed
}
