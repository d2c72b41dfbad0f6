package gateway

import "time"

// totals only grow. The gateway's mutex guards them.
type totals struct{ up, down, upstreamFailures int64 }

// Stats are the figures for metrics.
type Stats struct {
	// Connected says that the operator is delivering updates. ViewAge is the time since the last one, or 0 before the first.
	Connected bool
	ViewAge   time.Duration
	// Available counts the proxies that take new connections, and Sessions those that are cached.
	Available, Sessions int
	// BytesUp, BytesDown and UpstreamFailures only grow.
	BytesUp, BytesDown, UpstreamFailures int64
}

// Stats takes time in proportion to the fleet.
func (g *Gateway) Stats() Stats {
	g.mu.Lock()
	defer g.mu.Unlock()
	s := Stats{Connected: g.connected, Sessions: len(g.sessions), BytesUp: g.totals.up, BytesDown: g.totals.down, UpstreamFailures: g.totals.upstreamFailures}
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
