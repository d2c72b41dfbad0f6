package gateway

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
)

// Stats holds the values that the gateway exports as metrics.
type Stats struct {
	exits.Stats
	accounting.Totals
	// Queued counts the requests that are queued for a site whose rate is limited.
	Queued int
	// TotalWait is the total time that earlier requests have spent queued for sites whose rate is
	// limited. It only grows.
	TotalWait time.Duration
	// MemoryUsed is the number of bytes of the memory budget that are in use.
	MemoryUsed int
	// WaitingForMemory counts the requests that wait for room in the memory budget.
	WaitingForMemory int
	// CacheUsed is the bytes in the cache of responses.
	CacheUsed int
	// MirrorFallbacks counts the connections to sites that have used Go's own TLS handshake instead
	// of a copy of the client's handshake.
	MirrorFallbacks int64
	// Sent counts the requests that were sent towards sites, by their reason. The map has an entry
	// for every reason.
	Sent map[string]int64
	// SessionMoves counts how often this gateway has moved a session to another exit, by the cause
	// of the move.
	SessionMoves map[gatewayapi.MoveCause]int64
	// FailedCalls counts the requests to the operator that have failed, by their kind. The map has
	// an entry for every kind.
	FailedCalls map[string]int64
}

// Stats returns the present figures.
func (g *Gateway) Stats() Stats {
	s := Stats{
		Stats:       g.exits.Stats(),
		Totals:      g.usage.Totals(),
		FailedCalls: g.operator.FailedCalls(),
		Sent:        g.sender.Sent(),
	}
	s.Queued, s.TotalWait = g.pacing.Stats()
	s.SessionMoves = g.usage.SessionMoves()
	s.MemoryUsed = g.memory.Used()
	s.WaitingForMemory = g.memory.Requests.Waiting()
	s.CacheUsed = g.cache.Used()
	s.MirrorFallbacks = g.transport.MirrorFallbacks()
	return s
}
