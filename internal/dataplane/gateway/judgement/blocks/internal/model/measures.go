package model

import (
	"math"
	"math/bits"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// Limit is what a site has been shown to accept.
type Limit struct {
	gatewayapi.Limit
	// At is when the limit counts as met.
	At time.Time
	// Began is when the first request was sent that the limit has rejected.
	Began time.Time
}

// Message returns l as the operator gets it.
func (l Limit) Message(now time.Time) gatewayapi.Limit {
	l.Age = gatewayapi.MillisOf(now.Sub(l.At))
	return l.Limit
}

// Window has a bit for each recent try, which is set if the try was rejected.
type Window uint32

// AddPage adds a try that was served.
func (w *Window) AddPage() { *w <<= 1 }

// AddRejections adds n tries that were rejected.
func (w *Window) AddRejections(n int) { *w = *w<<n | (1<<n - 1) }

// Rejections counts the rejections among the last RecentTries.
func (w Window) Rejections() int { return bits.OnesCount32(uint32(w) & (1<<RecentTries - 1)) }

// PageRun counts the normal responses since the last limit, or since the requests began.
type PageRun struct {
	Count int
	Since time.Time
	// AfterLimit says that the count of pages began after a rate limit was hit, so that the site
	// had no burst left to give.
	AfterLimit bool
}

// Add counts a page that was requested at the time sent. A count that began before activeSince
// starts again.
func (r *PageRun) Add(sent, activeSince time.Time) {
	if r.Since.Before(activeSince) || r.Since.IsZero() {
		*r = PageRun{Since: sent}
	}
	r.Count++
}

// Part returns a copy of r whose count of pages is reduced to that share.
func (r PageRun) Part(share float64) PageRun {
	r.Count = int(math.Ceil(share * float64(r.Count)))
	return r
}
