// Package accounting counts the gateway's traffic: as usage for the operator, and against Budgets.
// Its types are safe for concurrent use, and none of their methods blocks.
package accounting

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// maxRows bounds the usage rows of one report that name their target. The overflow rows, which name
// no target, have a separate bound of the same size.
const maxRows = 10_000

// Key identifies a row of the usage. Group is as in gatewayapi.Usage. Proxy and Group are empty for
// a request that got no proxy.
type Key struct {
	Proxy     string
	Group     string
	Principal string
	Target    string
}

// Totals are the gateway's traffic counters since it started. They only grow.
type Totals struct {
	BytesUp          int64
	BytesDown        int64
	UpstreamFailures int64
	// Results counts the inspected requests.
	Results gatewayapi.Results
	// Controls counts the gateway's own requests.
	Controls int64
}

// Usage has the counts of traffic whose receipt the operator has not confirmed yet.
type Usage struct {
	// shared reports whether there are several principals.
	shared func() bool

	mu   sync.Mutex
	rows map[Key]*gatewayapi.Usage
	// counts has, for each principal, the number of its usage rows that name their target site.
	counts fair.Counts
	// overflow has, for each principal, the number of its usage rows that name no target, because
	// the principal had too many rows.
	overflow fair.Counts
	// sent has the rows that have been reported to the operator without a response so far. The
	// operator may have counted them, so they are sent again unchanged and with the same sequence
	// numbers.
	sent []gatewayapi.Usage
	// confirmed counts the usage rows whose receipt the operator has confirmed. They come before
	// the rows in the field sent.
	confirmed uint64
	till      money.Till
	totals    Totals
	moves     map[gatewayapi.MoveCause]int64
}

// NewUsage returns an empty Usage. shared must not block.
func NewUsage(shared func() bool) *Usage {
	return &Usage{shared: shared, rows: map[Key]*gatewayapi.Usage{}, moves: map[gatewayapi.MoveCause]int64{}}
}

// rowLocked returns the usage row for key. If the key's principal already has too many rows, it
// returns an overflow row that several targets or proxies share.
func (u *Usage) rowLocked(key Key) *gatewayapi.Usage {
	row, counts := u.rows[key], &u.counts
	if row == nil && !counts.HasRoom(key.Principal, maxRows, u.shared()) {
		key.Target = gatewayapi.Other
		counts = &u.overflow
		if !counts.HasRoom(key.Principal, maxRows, u.shared()) {
			key.Proxy = gatewayapi.Other
			key.Group = gatewayapi.Other
		}
		row = u.rows[key]
	}

	if row == nil {
		row = &gatewayapi.Usage{
			Proxy:     key.Proxy,
			Group:     key.Group,
			Principal: key.Principal,
			Target:    key.Target,
		}
		u.rows[key] = row
		counts.Add(key.Principal, 1)
	}
	return row
}

// AddTraffic counts bytes on the socket to a proxy, because that is what a vendor bills. It returns
// their cost.
func (u *Usage) AddTraffic(key Key, up, down int64, perGB money.Amount) money.Amount {
	u.mu.Lock()
	defer u.mu.Unlock()

	cost := u.till.Bytes(up+down, perGB)
	row := u.rowLocked(key)
	row.BytesUp += up
	row.BytesDown += down
	row.Cost = row.Cost.Plus(cost)
	u.totals.BytesUp += up
	u.totals.BytesDown += down
	return cost
}

// AddTunnelUse notes that an uninspected tunnel has carried data. The tunnel was already counted as
// a request when it was opened.
func (u *Usage) AddTunnelUse(key Key) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.rowLocked(key).Tunneled = true
}

// AddCost counts the price of a request.
func (u *Usage) AddCost(key Key, cost money.Amount) {
	u.mu.Lock()
	defer u.mu.Unlock()
	row := u.rowLocked(key)
	row.Cost = row.Cost.Plus(cost)
}

// AddUnused counts bytes that belong to no request.
func (u *Usage) AddUnused(up, down int64) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.totals.BytesUp += up
	u.totals.BytesDown += down
}

// AddFailedTry counts a failed connection for which the proxy is to blame.
func (u *Usage) AddFailedTry(key Key) {
	u.mu.Lock()
	defer u.mu.Unlock()
	row := u.rowLocked(key)
	row.OfProxy.Connections++
	row.OfProxy.Failures++
	u.totals.UpstreamFailures++
}

// AddRefusal counts a request that a Site or a token does not allow.
func (u *Usage) AddRefusal(principal, target string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.rowLocked(Key{Principal: principal, Target: target}).Refused++
}

// AddProxyRefusal notes that the proxy has refused a tunnel, with a status as in gatewayapi.ProxyRefusal.
func (u *Usage) AddProxyRefusal(key Key, status int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.rowLocked(key).ProxyRefusal = &gatewayapi.ProxyRefusal{Status: status}
}

// AddCacheUse counts what the cache has saved, or would have saved.
func (u *Usage) AddCacheUse(key Key, use gatewayapi.CacheUse) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.rowLocked(key).Cache.Add(use)
}

// AddSessionMove counts a session that has moved away from the proxy in key.
func (u *Usage) AddSessionMove(key Key, cause gatewayapi.MoveCause) {
	u.mu.Lock()
	defer u.mu.Unlock()
	row := u.rowLocked(key)
	if row.SessionMoves == nil {
		row.SessionMoves = map[gatewayapi.MoveCause]int64{}
	}
	row.SessionMoves[cause]++
	u.moves[cause]++
}

// SessionMoves returns the number of session moves since the gateway began, by cause. A cause
// without any move has no entry.
func (u *Usage) SessionMoves() map[gatewayapi.MoveCause]int64 {
	u.mu.Lock()
	defer u.mu.Unlock()
	return maps.Clone(u.moves)
}

// AddTry counts an inspected try, whether or not the client gets its response. responded is false
// if the try got no response.
func (u *Usage) AddTry(key Key, s site.Summary, responded bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.addTryLocked(u.rowLocked(key), s, responded)
}

// AddControl is like AddTry, but for a request that the gateway sends on its own to test an exit or
// a URL, or to check a suspected block page.
func (u *Usage) AddControl(key Key, s site.Summary, responded bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	row := u.rowLocked(key)
	s.Rule = ""
	u.addTryLocked(row, s, responded)
	row.Controls++
	u.totals.Controls++
}

// AddPaidFailure counts an inspected try that was sent through a proxy with a price per request,
// and got no response from the site. It still counts as a try, so that the number of tries explains
// the vendor's bill.
func (u *Usage) AddPaidFailure(key Key, sign string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	row := u.rowLocked(key)
	addRejection(row, sign)
	row.Results.Tries++
	u.totals.Results.Tries++
}

func addRejection(row *gatewayapi.Usage, sign string) {
	if row.Rejections[sign] == 0 && len(row.Rejections) >= gatewayapi.MaxRejections {
		return
	}
	if row.Rejections == nil {
		row.Rejections = map[string]int64{}
	}
	row.Rejections[sign]++
}

func (u *Usage) addTryLocked(row *gatewayapi.Usage, s site.Summary, responded bool) {
	if s.Outcome != site.Normal || s.Result == site.Banned {
		addRejection(row, s.Name)
	}
	if s.Outcome == site.Refused && s.Unmirrored {
		row.UnmirroredRefusals++
	}
	if !responded {
		return
	}

	counted := gatewayapi.Results{Tries: 1}
	switch s.Result {
	case site.OK:
	case site.RateLimited:
		counted.BlockedTries = 1
		row.RateLimitedTries++
	case site.Banned:
		counted.BlockedTries = 1
		row.Rule = cmp.Or(s.Rule, row.Rule)
	}

	row.Results.Add(counted)
	u.totals.Results.Add(counted)
}

// Request describes how a client's request has ended.
type Request struct {
	// Ending is what the client got.
	gatewayapi.Ending
	// Took is how long the client waited for its response or its error.
	Took time.Duration
	// LastTry is how long the last try of the request took.
	LastTry time.Duration
	// Blamed says that the last try of the request was passed to AddFailedTry, and so has been
	// counted against its proxy.
	Blamed bool
	// Forbidden says that the site has refused the request because of its URL, and not because of
	// its exit.
	Forbidden bool
	// Inspected says that the request was inspected, so that Took is counted even if the request
	// failed.
	Inspected bool
	// Tunnel says that the request is a tunnel that is not inspected.
	Tunnel bool
	// BudgetRefusal is the text of the error if a Budget has stopped the request before its first try.
	BudgetRefusal string
}

// AddRequest counts a request under the key of its last try.
func (u *Usage) AddRequest(key Key, r Request) {
	u.mu.Lock()
	defer u.mu.Unlock()

	row := u.rowLocked(key)
	row.Connections++
	if key.Proxy != "" && !r.Blamed {
		row.OfProxy.Connections++
	}

	took := gatewayapi.MillisOf(r.Took.Round(time.Millisecond))
	var counted gatewayapi.Results
	switch r.Result {
	case gatewayapi.Relayed:
		row.Relayed = row.Relayed || !r.Tunnel && !r.Inspected
		row.Tunneled = row.Tunneled || r.Tunnel
		return
	case gatewayapi.Failed:
		row.Failures++
		row.BudgetRefusal = cmp.Or(r.BudgetRefusal, row.BudgetRefusal)
		if r.Error == "" {
			row.ServerErrors++
		}
		if r.Inspected {
			row.InspectedFailures++
			row.FailureLatency += took
		}
		return
	case gatewayapi.OK:
		counted.OK = 1
	case gatewayapi.Banned:
		counted.Banned = 1
		if r.Forbidden {
			row.Forbidden++
		}
	case gatewayapi.RateLimited:
		counted.RateLimited = 1
	}

	row.Latency += took
	// The time is rounded up to a millisecond, because 0 stands for an unknown time.
	row.FetchTime += gatewayapi.MillisOf(r.LastTry + time.Millisecond - 1)
	row.Results.Add(counted)
	u.totals.Results.Add(counted)
}

// Fill puts the usage rows into the report r. While the operator has not confirmed the rows of an
// earlier report, only those rows are sent, and newer traffic stays in the bounded table, unless
// the gateway is exiting.
func (u *Usage) Fill(r *gatewayapi.Report) {
	u.mu.Lock()
	defer u.mu.Unlock()

	if len(u.sent) == 0 || r.Leaving {
		u.sent = slices.Grow(u.sent, len(u.rows))
		for _, row := range u.rows {
			u.sent = append(u.sent, *row)
		}
		u.rows = map[Key]*gatewayapi.Usage{}
		u.counts = fair.Counts{}
		u.overflow = fair.Counts{}
	}

	r.Usage = u.sent
	r.FirstUsage = u.confirmed + 1
}

// Confirm drops the usage rows of the report r, to which the operator has responded.
func (u *Usage) Confirm(r *gatewayapi.Report) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if len(r.Usage) > 0 {
		u.confirmed += uint64(len(r.Usage))
		u.sent = nil
	}
}

// Totals returns what has been counted since the gateway began.
func (u *Usage) Totals() Totals {
	u.mu.Lock()
	defer u.mu.Unlock()
	return u.totals
}
