package server

import (
	"maps"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

const (
	// maxSharedPauses bounds the pauses of all gateways together, and with them each response to a report.
	maxSharedPauses = 10 * gatewayapi.MaxPauses
	// maxPauseBytes fits the key of a site, and the ID of a proxy with a long host name.
	maxPauseBytes = 512
)

// pauseTable knows which gateway keeps each pause. The zero value is empty.
type pauseTable struct {
	mu      sync.Mutex
	keepers map[gatewayapi.Pause]string
	// seen has the time of each gateway's last report.
	seen map[string]time.Time
}

// exchange takes the pauses of a gateway's report, and returns those that other gateways keep.
func (t *pauseTable) exchange(gateway string, r *gatewayapi.Report, now time.Time) (others []gatewayapi.Pause) {
	reported := pausesOf(r)
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.seen == nil {
		t.seen = map[string]time.Time{}
		t.keepers = map[gatewayapi.Pause]string{}
	}
	maps.DeleteFunc(t.seen, func(_ string, seen time.Time) bool { return now.Sub(seen) > lease.GatewaySilence })
	maps.DeleteFunc(t.keepers, func(p gatewayapi.Pause, keeper string) bool {
		_, alive := t.seen[keeper]
		return !alive || keeper == gateway && replacesState(r) && !reported[p]
	})
	t.seen[gateway] = now
	for p := range reported {
		if _, kept := t.keepers[p]; !kept && len(t.keepers) < maxSharedPauses {
			t.keepers[p] = gateway
		}
	}
	for p, keeper := range t.keepers {
		if keeper != gateway {
			others = append(others, p)
		}
	}
	return others
}

// replacesState reports whether r replaces the pauses, findings and waiting requests of its gateway.
func replacesState(r *gatewayapi.Report) bool { return !r.Uncounted || r.Leaving }

// pausesOf returns the pauses of a report, without malformed ones.
func pausesOf(r *gatewayapi.Report) map[gatewayapi.Pause]bool {
	if r.Uncounted || r.Leaving {
		return nil
	}
	pauses := map[gatewayapi.Pause]bool{}
	for _, p := range firstOf(r.Pauses, gatewayapi.MaxPauses) {
		if p.Site != "" && p.Exit != "" && max(len(p.Namespace), len(p.Site), len(p.Exit), len(p.Principal)) <= maxPauseBytes {
			pauses[p] = true
		}
	}
	return pauses
}
