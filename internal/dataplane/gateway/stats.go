package gateway

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

// totals only grow. The gateway's mutex guards them.
type totals struct {
	up, down, upstreamFailures, controls int64
	results                              gatewayapi.Results
}

// Stats are the figures for metrics.
type Stats struct {
	// Connected says that the operator is delivering updates. ViewAge is the time since the last one, or 0 before the first.
	Connected bool
	ViewAge   time.Duration
	// Available counts the proxies that take new connections, and Sessions those that are cached.
	Available, Sessions int
	// BytesUp, BytesDown and UpstreamFailures only grow.
	BytesUp, BytesDown, UpstreamFailures int64
	// Results and Controls, which only grow too, count inspected requests and the gateway's own.
	Results  gatewayapi.Results
	Controls int64
	// BlockedGroups counts a group once for each site that blocks it.
	BlockedGroups int
	// Queued counts the requests that wait for their turn at a paced site. TotalWait, which only grows, is how long earlier ones have waited.
	Queued    int
	TotalWait time.Duration
	// FailedCalls counts the requests to the operator that have failed, by their kind. It has every kind.
	FailedCalls map[string]int64
}

// Stats takes time in proportion to the fleet.
func (g *Gateway) Stats() Stats {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := Stats{Connected: g.connected, Sessions: len(g.sessions), BytesUp: g.totals.up, BytesDown: g.totals.down, UpstreamFailures: g.totals.upstreamFailures}
	s.FailedCalls = g.operator.calls.failures()
	s.Results = g.totals.results
	s.Controls = g.totals.controls
	s.BlockedGroups = g.known.CountBlocked()
	s.Queued = g.pacing.waiting
	s.TotalWait = time.Duration(g.totalWait.Load())
	if !g.heard.IsZero() {
		s.ViewAge = g.o.Clock.Since(g.heard)
	}
	for _, p := range g.proxies {
		if p.spec.Available {
			s.Available++
		}
	}
	return s
}
