package pace

import "time"

// unusedFactor is the factor by which a learned rate must exceed both its value after the last
// decrease and the crawl's peak rate to count as unused. An unused rate is not shown to users.
const unusedFactor = 2

// use measures the peak number of requests per second that a crawl sends at a learned rate, through
// all exits together.
type use struct {
	// turns counts the requests that were allowed in the second that began at since.
	turns int
	since time.Time
	// peak is the highest number of requests that were allowed in one second.
	peak int
}

func (u *use) add(now time.Time) {
	if now.Sub(u.since) >= time.Second {
		u.turns = 0
		u.since = now
	}
	u.turns++
	u.peak = max(u.peak, u.turns)
}

// reportedRate returns the learned rate to show to users, or 0 if it is far above what the crawl
// sends. Requests that arrive together wait for a moment at any rate, so a rate can rise that far.
// The site has never accepted such a rate, and it delays no request. e can be nil.
func (e *estimate) reportedRate() float64 {
	if e == nil || e.rate() > unusedFactor*max(e.base, float64(e.use.peak)) {
		return 0
	}
	return e.rate()
}
