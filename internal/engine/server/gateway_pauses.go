package server

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
)

const (
	// maxSharedPauses bounds the pauses of all gateways together, and thereby the size of each
	// response to a gateway's report.
	maxSharedPauses = 10 * gatewayapi.MaxPauses
	// maxPauseBytes bounds each text field of a pause, in which a gateway reports that it has stopped
	// using an exit for a site. It fits the key of a site, and the ID of a proxy with a long host name.
	maxPauseBytes = 512
)

// pauseTable records the pauses that gateways share, during which no gateway uses an exit for a
// site, and which gateway owns each pause. The zero value is empty.
type pauseTable struct {
	mu   sync.Mutex
	kept map[pauseKey]keptPause
	// seen has the time of each gateway's last report.
	seen map[string]time.Time
}

type pauseKey struct{ namespace, site, exit, principal string }

// keptPause is a pause of one exit for one site, as last reported by keeper, the gateway that owns
// the pause.
type keptPause struct {
	gatewayapi.Pause
	keeper string
}

// exchange stores the pauses in a gateway's report, which say that it has stopped using an exit for
// a site. It returns the pauses that other gateways own.
func (t *pauseTable) exchange(gateway string, r *gatewayapi.Report, now time.Time) (others []gatewayapi.Pause) {
	var reported []gatewayapi.Pause
	if !r.Uncounted && !r.Leaving {
		reported = wellFormed(r.Pauses)
	}
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.seen == nil {
		t.seen = map[string]time.Time{}
		t.kept = map[pauseKey]keptPause{}
	}

	maps.DeleteFunc(t.seen, func(_ string, seen time.Time) bool { return now.Sub(seen) > lease.GatewaySilence })
	maps.DeleteFunc(t.kept, func(_ pauseKey, p keptPause) bool {
		_, alive := t.seen[p.keeper]
		return !alive || p.keeper == gateway && replacesState(r)
	})

	t.seen[gateway] = now
	for _, p := range reported {
		key := pauseKey{p.Namespace, p.Site, p.Exit, p.Principal}
		if _, isKept := t.kept[key]; !isKept && len(t.kept) < maxSharedPauses {
			t.kept[key] = keptPause{p, gateway}
		}
	}

	for _, p := range t.kept {
		if p.keeper != gateway {
			others = append(others, p.Pause)
		}
	}
	return others
}

// replacesState reports whether the report r replaces the paused exits, the findings about sites
// and proxies, and the waiting requests that its gateway has reported before.
func replacesState(r *gatewayapi.Report) bool { return !r.Uncounted || r.Leaving }

// wellFormed returns the valid entries of a list of pauses, in which a gateway reports the exits
// that it has stopped using for a site. It limits their number and their durations.
func wellFormed(reported []gatewayapi.Pause) (pauses []gatewayapi.Pause) {
	reported = firstOf(reported, gatewayapi.MaxPauses)
	pauses = slices.Grow(pauses, len(reported))
	for _, p := range reported {
		if p.Site != "" && p.Exit != "" &&
			max(len(p.Namespace), len(p.Site), len(p.Exit), len(p.Principal), len(p.Sign.Name)) <= maxPauseBytes {
			p.RejectedFor = min(max(p.RejectedFor, 0), maxReportedSpan)
			pauses = append(pauses, p)
		}
	}
	return pauses
}
