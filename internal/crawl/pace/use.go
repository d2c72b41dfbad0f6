package pace

import "time"

// unusedFactor is by how much a rate must exceed both its base and its use to count as unused.
const unusedFactor = 2

// use measures how many turns a second a crawl takes at most, through all exits together.
type use struct {
	// turns counts those of the second that has begun at since.
	turns int
	since time.Time
	// peak is the highest such count.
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

// reportedRate returns the rate for users, or 0. Requests that arrive together wait for a moment at
// any rate, so a rate can rise far beyond what the crawl sends. The site has never accepted such a
// rate, and it paces nothing. e can be nil.
func (e *estimate) reportedRate() float64 {
	if e == nil || e.rate() > unusedFactor*max(e.base, float64(e.use.peak)) {
		return 0
	}
	return e.rate()
}
