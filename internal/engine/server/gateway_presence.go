package server

import (
	"maps"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	// connectedFor is how long a gateway counts as connected after a report. It reports twice a second.
	connectedFor = 10 * time.Second
	// missingAfter is how long all gateways must be silent before they are reported as missing. It
	// gives a gateway time to restart or find a new leader, and still lets a check notice an outage
	// within 30 seconds.
	missingAfter = 20 * time.Second
)

// gatewayPresence tracks which gateways are alive. It relies on their reports, because the watch
// connection of a gateway stays open for minutes if the process is frozen or its node is gone.
type gatewayPresence struct {
	o *Options

	mu sync.Mutex
	// reported has the time of the last report of each gateway that may still be connected.
	reported map[string]time.Time
	// lastReport is when any gateway last reported.
	lastReport time.Time
	// lastRefusal is when a gateway was last told that this replica does not serve.
	lastRefusal time.Time
}

func newGatewayPresence(o *Options) *gatewayPresence {
	return &gatewayPresence{o: o, reported: map[string]time.Time{}}
}

func (p *gatewayPresence) record(gateway string, r *gatewayapi.Report) {
	p.mu.Lock()
	defer p.mu.Unlock()

	now := p.o.Clock.Now()
	p.forgetSilent(now)
	p.lastReport = now
	p.reported[gateway] = now
	if r.Leaving {
		delete(p.reported, gateway)
	}
}

// recordRefusal notes that a gateway is alive, although its request was rejected because this
// replica is not the leader or is not ready to serve.
func (p *gatewayPresence) recordRefusal() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastRefusal = p.o.Clock.Now()
}

func (p *gatewayPresence) forgetSilent(now time.Time) {
	maps.DeleteFunc(p.reported, func(_ string, at time.Time) bool { return now.Sub(at) >= connectedFor })
}

// view returns the state of the gateways for the status response. It returns nil if no gateway is
// expected, because none has reported and the installation advertises none.
func (p *gatewayPresence) view() *client.GatewayStatus {
	p.mu.Lock()
	defer p.mu.Unlock()

	advertised := p.o.servesGateways() && p.o.Gateway.URL != ""
	if !advertised && p.lastReport.IsZero() {
		return nil
	}

	now := p.o.Clock.Now()
	p.forgetSilent(now)
	silence := min(now.Sub(p.lastReport), now.Sub(p.lastRefusal), now.Sub(p.o.LeadingSince()))
	return &client.GatewayStatus{Connected: len(p.reported), Missing: silence >= missingAfter}
}

// ConnectedGateways returns how many gateways are reporting. expected is false on a standby, and in
// an installation without gateways. It does not block.
func (a *API) ConnectedGateways() (count int, expected bool) {
	view := a.gateways.presence.view()
	if view == nil || !a.o.Leading() {
		return 0, false
	}
	return view.Connected, true
}
