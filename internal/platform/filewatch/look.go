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
	// last is the latest result of reading the file that differs from the result that was last
	// reported to the caller.
	last reading
	// since is when the file's content or read error in the field last was first seen.
	since time.Time
}

// observe records s, the result of reading the file at the time now. tell says whether to report
// that result as a change. wait is the delay until the file should be read again, or 0 if the next
// event or poll is soon enough.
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
