package embedded

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
)

// Failures describes the proxies that have failed their last probe.
type Failures struct {
	// Failing counts those among all Proxies. Alike counts those that have failed in the commonest way.
	Proxies, Failing, Alike int
	// Message describes that way, and names one such proxy. Reason and MayBeProbeURL are as in
	// health.Result.
	Message       string
	Reason        string
	MayBeProbeURL bool
	// HasVia says that the probes go through the proxy of --via.
	HasVia bool
	// Shortage is empty unless a probe has failed for lack of sockets, which counts against no proxy.
	Shortage string
}

// probeLog keeps the failure of each proxy's last probe until it is stopped. A verdict has a reason
// only after several failures.
type probeLog struct {
	health.Prober

	mu sync.Mutex
	// failures is nil once the log is stopped.
	failures map[types.NamespacedName]health.Result
	// shortage is as in Failures.
	shortage string
}

func newProbeLog(p health.Prober) *probeLog {
	return &probeLog{Prober: p, failures: map[types.NamespacedName]health.Result{}}
}

// Probe implements health.Prober.
func (l *probeLog) Probe(ctx context.Context, t health.Target) health.Result {
	result := l.Prober.Probe(ctx, t)
	l.mu.Lock()
	defer l.mu.Unlock()

	switch {
	case result.OK:
		delete(l.failures, t.Key)
	case result.OutOfSockets:
		l.shortage = "some health checks were skipped, because " + result.Message
	case l.failures != nil && !result.AtVia:
		l.failures[t.Key] = result
	}
	return result
}

func (l *probeLog) stop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.failures = nil
}

// allFail reports whether there are proxies, and each has failed its last probe.
func (l *probeLog) allFail(proxies []*fleet.Proxy) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, p := range proxies {
		if _, failed := l.failures[p.Key]; !failed {
			return false
		}
	}
	return len(proxies) > 0
}

func (l *probeLog) failuresOf(proxies []*fleet.Proxy) Failures {
	l.mu.Lock()
	defer l.mu.Unlock()

	slices.SortFunc(proxies, func(a, b *fleet.Proxy) int { return cmp.Compare(a.Key.Name, b.Key.Name) })
	found := Failures{Proxies: len(proxies), Shortage: l.shortage}
	counts := map[string]int{}
	for _, p := range proxies {
		result, failed := l.failures[p.Key]
		if !failed {
			continue
		}

		found.Failing++
		counts[result.Reason]++
		if counts[result.Reason] <= found.Alike {
			continue
		}

		found.Alike = counts[result.Reason]
		found.Reason = result.Reason
		found.MayBeProbeURL = result.MayBeProbeURL()
		found.Message = result.Text()
		if address := p.Endpoint.Address(); !strings.Contains(result.Message, address) {
			found.Message = address + ": " + result.Text()
		}
	}
	return found
}
