package audit

import (
	"cmp"
	"slices"
	"time"
)

const (
	// A learned rate or a pause ends recoveryTime after a site's last rejection, or
	// slowRecoveryTime if Terms.Punishes is set.
	recoveryTime, slowRecoveryTime = 10 * time.Minute, time.Hour
	// If a site closes an exit again for at least longClosure, the rate may last for timesClosure
	// times the length of that closure plus slowestTest, up to slowRecoveryTime.
	longClosure, timesClosure, slowestTest = 90 * time.Second, 20, 5 * time.Minute
	// crawlGap is the time without requests after which a new crawl begins.
	crawlGap = 5 * time.Minute
	// promptStart is how soon a request that nothing delays is sent.
	promptStart = 250 * time.Millisecond
)

// recoveredAt returns the time after which nothing may delay a request for the host, and how long
// that is after the last rejection. The time is zero if the host has rejected nothing.
func (c *crawl) recoveredAt() (_ time.Time, wait time.Duration) {
	wait = max(recoveryTime, c.longestHold())
	if c.Punishes || c.RemembersHold {
		wait = slowRecoveryTime
	}

	var closedSince, lastRejection time.Time
	for _, v := range c.visits {
		switch {
		case v.Host != c.Host:
		case v.rejected:
			closedSince = cmp.Or(closedSince, v.Sent)
			lastRejection = v.left
		case !closedSince.IsZero():
			wait = max(wait, lastRejection.Sub(closedSince))
			closedSince = time.Time{}
		}
	}

	if lastRejection.IsZero() {
		return time.Time{}, 0
	}
	return later(lastRejection, c.statedEnd).Add(wait), wait
}

// longestHold returns for how long a rate may be kept because the host has closed an exit again, or
// 0. An exit is closed from a rejection until a client gets a page through it. The first closure,
// until any exit has reopened, does not count.
func (c *crawl) longestHold() (longest time.Duration) {
	var firstReopening time.Time
	closedSince, isOwn := map[string]time.Time{}, map[*Visit]bool{}
	for _, v := range c.own {
		isOwn[v] = true
	}

	for _, v := range c.visits {
		since, isClosed := closedSince[v.Exit]
		switch {
		case v.Host != c.Host:
		case v.rejected:
			closedSince[v.Exit] = cmp.Or(since, v.Sent)
		case isClosed && !isOwn[v]:
			delete(closedSince, v.Exit)
			firstReopening = cmp.Or(firstReopening, v.Sent)
			if !since.Before(firstReopening) {
				longest = max(longest, c.holdAfter(v.Sent.Sub(since)))
			}
		}
	}
	return longest
}

// holdAfter returns for how long a rate may be kept after a repeated closure of that length, or 0.
func (c *crawl) holdAfter(closure time.Duration) time.Duration {
	switch {
	case c.StatesQuota:
		return slowRecoveryTime
	case closure >= longClosure:
		return min(timesClosure*closure+slowestTest, slowRecoveryTime)
	}
	return 0
}

// delaysEnd checks that no request is delayed once the site has recovered from its last rejection.
// It skips crawls with stated rates or failing proxies, which may delay a request at any time.
func (c *crawl) delaysEnd(breach report) {
	if !c.FlawlessProxies || c.Total > 0 || c.PerExit > 0 || c.CrawlDelay > 0 {
		return
	}
	recovered, wait := c.recoveredAt()
	if recovered.IsZero() {
		return
	}

	var lastAsked time.Time
	for _, r := range slices.SortedFunc(slices.Values(c.requests), func(a, b *Request) int { return a.asked.Compare(b.asked) }) {
		if r.Host != c.Host {
			continue
		}
		if r.asked.Sub(lastAsked) >= crawlGap { // A new crawl may start with a remembered rate.
			recovered = later(recovered, r.asked.Add(wait))
		}
		if lastAsked = r.asked; r.asked.Before(recovered) {
			continue
		}

		sent := r.answered
		if len(r.tries) > 0 {
			sent = r.tries[0].Sent
		}
		if delay := sent.Sub(r.asked); delay > promptStart+c.Slack {
			breach("%s%s has waited for %v, %v after the site had recovered", r.Host, r.URL, delay, r.asked.Sub(recovered).Round(time.Second))
		}
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
