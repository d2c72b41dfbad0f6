package importer

import (
	"errors"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
)

const (
	// firstRetry is the least time between two downloads unless --refresh is shorter. It doubles
	// while they fail or do not help.
	firstRetry = 15 * time.Second
	// longestRetry, which is about 11 days, bounds that doubling. --refresh usually ends it sooner.
	longestRetry = firstRetry << 16
	// missingInterval is how soon a file is read again that lacks some of its earlier entries, so
	// that they are dropped.
	missingInterval = 5 * time.Second
	// longestCopyRetry bounds the time between two downloads while the last good list of an earlier
	// run is in use.
	longestCopyRetry = 15 * time.Minute
	// longestRetryAfter bounds what a vendor may ask for.
	longestRetryAfter = 24 * time.Hour
)

// schedule says when a list is refreshed.
type schedule struct {
	// every is --refresh, or 0. watchesFiles says that saving a file of the list causes a refresh,
	// and fileSaved that one is owed.
	every                   time.Duration
	watchesFiles, fileSaved bool
	// last is when the last refresh ended. The vendor has asked for none before notBefore.
	last, notBefore time.Time
	// failed says that the last refresh has, and lacksEntries that it has read a file from which
	// some proxies were missing.
	failed, lacksEntries bool
	// usesCopy says that no download has succeeded since the start, so that one is owed even
	// without --refresh.
	usesCopy bool
	// retries counts the refreshes since the list was last seen to be current and to work.
	retries int
	// checked is when noneWorks was last asked.
	checked time.Time
}

// isDue reports whether the list should be refreshed now. That is early after a failure, and when
// none of its proxies works, because the vendor may have replaced them or their password.
func (s *schedule) isDue(now time.Time, noneWorks func() bool) bool {
	switch waited := now.Sub(s.last); {
	case now.Before(s.notBefore):
		return false
	case waited < 0: // the import was saved while the clock was ahead, so its age is unknown
		return true
	case s.fileSaved, s.lacksEntries && waited >= missingInterval, s.every > 0 && waited >= s.every:
		return true
	case s.usesCopy:
		return waited >= min(s.retryDelay(), longestCopyRetry)
	case s.every == 0:
		return false
	case s.failed:
		return waited >= s.retryDelay()
	case waited < firstRetry || now.Sub(s.checked) < time.Second:
		return false
	}

	s.checked = now
	if !noneWorks() {
		s.retries = 0
		return false
	}
	return now.Sub(s.last) >= s.retryDelay()
}

func (s *schedule) retryDelay() time.Duration {
	return backoff.Doubling{First: firstRetry, Limit: longestRetry}.After(s.retries - 1)
}

// startFromCopy takes the error of the first download, in whose place the last good list is used.
func (s *schedule) startFromCopy(now time.Time, err error) {
	s.usesCopy = true
	s.refreshed(now, err, false)
}

// refreshed takes the result of a refresh.
func (s *schedule) refreshed(now time.Time, err error, lacksEntries bool) {
	s.last = now
	s.fileSaved = false
	s.failed = err != nil
	s.usesCopy = s.usesCopy && s.failed
	s.lacksEntries = lacksEntries && err == nil
	s.retries++
	if status, ok := errors.AsType[*statusError](err); ok {
		s.notBefore = now.Add(min(status.retryAfter, longestRetryAfter))
	}
}
