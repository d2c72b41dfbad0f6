// Package memory divides the memory of a gateway among its inspected traffic. One Budget has three uses:
//
//   - Connections: each inspected client connection, and each HTTP/2 stream.
//   - Requests (requests.go): the buffers of a running request, including the first 64 KiB of its
//     response.
//   - Optional data, without which a request still works: held responses, request bodies that are
//     kept for another try, the larger windows of HTTP/2, and the samples of pages (cache.go).
//
// As the Budget fills, optional data is refused first. New requests wait only once it is full. A
// request that runs never waits for memory, and the gateway's own requests for it need none, so
// nothing can deadlock. Each principal gets its share of each use.
//
// The costs of a connection and of a request are estimates. The rows inspected_slow and http2_slow
// of hack/bench/gateway check them.
package memory

import (
	"cmp"
	"math"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// ConnectionCost is the estimated memory in bytes for the TLS state and the goroutine of a
	// connection that is idle, or whose request waits for memory.
	ConnectionCost = 24 << 10
	// RequestCost is the estimated memory in bytes of a running request. It covers the connection
	// to the site, the beginning of the body that the rules read, and the buffers that pass the
	// body on.
	RequestCost = 160 << 10
	// HTTP2RequestCost replaces RequestCost for a request on an HTTP/2 stream. A stream also holds
	// the frames that the site has sent ahead, and the frames that wait for the client's socket.
	HTTP2RequestCost = 288 << 10
	// unlimited is a total that is never reached, but is small enough that computing shares of it
	// does not overflow.
	unlimited = math.MaxInt / 4
)

// Budget divides the gateway's memory among connections, requests and optional data. It is safe for
// concurrent use.
type Budget struct {
	// Connections may take three quarters of the total, so that idle connections always leave room
	// for requests.
	Connections *fair.Quota
	Requests    *Requests
	// Optional is the quota for optional data. It refuses memory to a principal if less than an
	// eighth of the total would be left for that principal's requests.
	Optional *fair.Quota
}

// NewBudget returns an unused Budget. shared reports whether there are several principals.
func NewBudget(limits Limits, shared func() bool, c clock.Clock) *Budget {
	total := cmp.Or(limits.Total, unlimited)
	b := &Budget{
		Connections: &fair.Quota{Limit: total / 4 * 3, Shared: shared},
		Optional:    &fair.Quota{Limit: cmp.Or(limits.Optional, defaultOptional), Shared: shared},
	}
	b.Requests = newRequests(func() int { return total - b.Connections.Used() - b.Optional.Used() }, shared, c)
	b.Optional.Allows = func(principal string, n int) bool { return b.Requests.hasRoom(principal, n+total/8) }
	return b
}

// Used returns the bytes that connections, requests and optional data use together.
func (b *Budget) Used() int { return b.Connections.Used() + b.Requests.used() + b.Optional.Used() }
