package breadth

import "time"

const (
	// requestsPerAhead is how many requests pay for one connection that is opened ahead of its request.
	requestsPerAhead = 20
	// MaxAhead bounds the connections to one host that are opened ahead at a time, and so also how
	// many a long crawl can save up for.
	MaxAhead = 256
	// severalPages is how many pages a host must have served before a connection is opened ahead.
	severalPages = 5
)

// AheadBudget bounds the connections that are opened ahead for one principal and host (R55). Each is
// paid for before it is opened, because the crawl of the host can end at any moment.
type AheadBudget struct {
	// credit counts the requests that have not paid for a connection yet.
	credit int
}

// Earn counts a request.
func (b *AheadBudget) Earn() { b.add(1) }

// Spend pays for a connection. Host.MayOpenAhead must have allowed it.
func (b *AheadBudget) Spend() { b.credit -= requestsPerAhead }

// Refund undoes Spend for a connection that has carried a request, or has never reached the host.
func (b *AheadBudget) Refund() { b.add(requestsPerAhead) }

func (b *AheadBudget) add(requests int) { b.credit = min(b.credit+requests, MaxAhead*requestsPerAhead) }

// MayOpenAhead reports whether a further connection to h may be opened ahead of its request. A small
// host of a broad crawl gets none, because its last one would always be wasted.
func (h *Host) MayOpenAhead(now time.Time) bool {
	return h.Ahead.credit >= requestsPerAhead && h.pages >= severalPages && !h.IsSmall(now)
}
