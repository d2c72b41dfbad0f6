package breadth

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
)

const (
	// firstPatience is the patience of a new crawl. It bounds what a URL that never works adds to a
	// short crawl.
	firstPatience = 5 * time.Second
	mostPatience  = 20 * time.Second
	// mostDebt bounds the time waited in vain that pages must earn back.
	mostDebt = time.Minute
	// pagesPerWait is how many seconds of pages earn one second of patience.
	pagesPerWait = 20
	// slowestGrowth is how many seconds must pass for pages to earn one second of patience. With many
	// connections, the patience would otherwise grow faster than the waiting requests use it up.
	slowestGrowth = 2
)

// Trouble is a sort of rejection with a patience of its own. Forbidden URLs thus leave the patience
// with server errors as it is, and dead hosts leave that with all other hosts.
type Trouble uint8

// These are the sorts of rejection that may be over a few seconds later.
const (
	Refusal Trouble = iota
	Limit
	ServerError
	// EarlyLimit is a sign of a limit at a host that has served no page.
	EarlyLimit
	// EarlyWait is a stated wait at a host that has served no page.
	EarlyWait
)

// patience says for how long a crawl keeps trying a rejected request. Only time tells a URL that never
// works from one that was unlucky. Waiting in vain uses the patience up and pages restore it, so that
// bad URLs cost a bounded share of the crawl.
type patience struct {
	// balances are relative to firstPatience.
	balances [EarlyWait + 1]time.Duration
	// earnedUntil is the end of the time for which pages have added to the balances.
	earnedUntil time.Time
	// rejections counts the rejected tries.
	rejections int
}

// Patience returns for how long after its first rejection a request of the crawl of h may still be
// tried. It can be negative. h can be nil.
func (h *Host) Patience(t Trouble) time.Duration {
	if h == nil {
		return 0
	}
	return firstPatience + h.crawl.patience.balances[t]
}

// CountRejection counts a rejected try, and returns how many the crawl of h has had. h can be nil.
func (h *Host) CountRejection() int {
	if h == nil {
		return 0
	}
	h.crawl.patience.rejections++
	return h.crawl.patience.rejections
}

// AddPatience adds d, which can be negative, to the patience of the crawl of h. h can be nil.
func (h *Host) AddPatience(t Trouble, d time.Duration) {
	if h != nil {
		h.crawl.patience.balances[t] = min(max(h.Patience(t)+d, -mostDebt), mostPatience) - firstPatience
	}
}

// earnPatience notes a page whose try began at the time sent. The time in a paced queue earns nothing,
// because late tries would take their turns from other pages.
func (h *Host) earnPatience(sent, now time.Time) {
	p := &h.crawl.patience
	from := policy.Later(p.earnedUntil, sent)
	earned := min(now.Sub(sent)/pagesPerWait, now.Sub(from)/slowestGrowth)
	p.earnedUntil = from.Add(slowestGrowth * earned)
	for t := range EarlyWait + 1 {
		h.AddPatience(t, earned)
	}
}
