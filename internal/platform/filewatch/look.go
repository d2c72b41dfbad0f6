package filewatch

import (
	"crypto/sha256"
	"time"
)

// reading is the result of reading the file once: the hash of its content, or the error.
type reading struct {
	hash   [sha256.Size]byte
	failed string
}

func readingOf(data []byte, err error) reading {
	if err != nil {
		return reading{failed: err.Error()}
	}
	return reading{hash: sha256.Sum256(data)}
}

// debouncer decides which readings of the file are reported as changes.
type debouncer struct {
	settle time.Duration
	told   reading
	// last is the latest reading of the file that differs from the reported one.
	last reading
	// since is when the reading in last was first seen.
	since time.Time
}

// observe records the reading s at the time now. tell says whether to report the reading. wait is
// the delay until the file should be read again, or 0 if the next event or poll is soon enough.
func (l *debouncer) observe(s reading, now time.Time) (wait time.Duration, tell bool) {
	if s == l.told {
		l.since = time.Time{}
		return 0, false
	}

	if s != l.last || l.since.IsZero() {
		l.last, l.since = s, now
	}
	if wait := l.since.Add(l.settle).Sub(now); wait > 0 {
		return wait, false
	}
	l.told, l.since = s, time.Time{}
	return 0, true
}
