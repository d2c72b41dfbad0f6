package freshness

import "time"

const (
	// catchUpTime is how long a new watch must last before its cache counts as current. In that time
	// the watch delivers what was missed, or the error that its version has expired.
	catchUpTime = time.Second
	// reconnectTime is how long a cache stays usable without a watch, unless a request fails. The API
	// server ends each watch after five to ten minutes, which must not interrupt any work.
	reconnectTime = 3 * time.Second
)

// lag records whether one cache is behind the API server, since when, and why. The zero value means
// that the cache is current.
//
//	current ──the watch ends──► reconnecting ──an error, or reconnectTime──► stale
//	   ▲                             │                                         │
//	   └─────────────────────────────┴───a watch has lasted for catchUpTime────┘
type lag struct {
	// since is when the cache was last known to be current. It is zero while the cache is current.
	since time.Time
	// cause is the last error since the cache was last current. It can be nil.
	cause error
	// watchedFrom is when the open watch began to deliver changes. It is zero if no watch is open.
	watchedFrom time.Time
}

// watching notes that a watch delivers changes from now on.
func (l *lag) watching(now time.Time) { l.watchedFrom = now }

// interrupted notes that no watch is open. cause is nil if the watch has ended without an error.
func (l *lag) interrupted(now time.Time, cause error) {
	l.watchedFrom = time.Time{}
	if l.since.IsZero() {
		l.since = now
	}
	if cause != nil {
		l.cause = cause
	}
}

// advance makes the cache current if its watch has had the time to catch up.
func (l *lag) advance(now time.Time) {
	if !l.watchedFrom.IsZero() && now.Sub(l.watchedFrom) >= catchUpTime {
		l.since = time.Time{}
		l.cause = nil
	}
}

func (l *lag) isStale(now time.Time) bool {
	if l.since.IsZero() {
		return false
	}
	return l.cause != nil || now.Sub(l.since) >= reconnectTime
}
