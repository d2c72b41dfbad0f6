package monitor

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
)

const (
	// firstNotice is how long requests wait without a page before the user is told.
	firstNotice = 10 * time.Second
	// Each further line needs a wait that is noticeFactor times as long, so that a slow crawl does
	// not print two lines for each page.
	noticeFactor = 3
	// longestSilence bounds the time between two lines about one wait, which an outage can prolong to
	// an hour.
	longestSilence = 2 * time.Minute
	// resetAfter is the time after a line from which a new wait is reported as early as the first.
	resetAfter = 10 * time.Minute
)

// news is what the user is told about a stall.
type news int

const (
	noNews news = iota
	waiting
	resumed
)

// stall decides when a crawl without pages is worth a line. It counts polls, so time in which the
// process is suspended does not count.
type stall struct {
	// pages and errors are the counts at the last page.
	pages, errors int64
	// waited is for how long requests have been pending since the last page. reported says that the
	// user knows of this wait.
	waited   time.Duration
	reported bool
	// lastNotice is the wait that the last line has named, and sinceNotice is the age of that line.
	lastNotice, sinceNotice time.Duration
}

// advance takes the counts of the next poll.
func (s *stall) advance(c *counts) (_ news, waited time.Duration) {
	s.sinceNotice += pollInterval
	if c[clientevent.GotPage] > s.pages {
		s.pages = c[clientevent.GotPage]
		s.errors = c[clientevent.GotError]
		return s.end()
	}

	if c.pending() <= 0 {
		return noNews, 0
	}

	s.waited += pollInterval
	isOverdue := min(s.waited, s.sinceNotice) >= longestSilence
	if s.waited < max(firstNotice, noticeFactor*s.lastNotice) && !isOverdue {
		return noNews, 0
	}

	s.reported = true
	s.lastNotice = s.waited
	s.sinceNotice = 0
	return waiting, s.waited
}

func (s *stall) end() (result news, waited time.Duration) {
	if s.reported {
		result = resumed
	}
	if s.sinceNotice >= resetAfter {
		s.lastNotice = 0
	}

	waited = s.waited
	s.waited = 0
	s.reported = false
	return result, waited
}
