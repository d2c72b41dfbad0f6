package usage

import (
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// banMemory is for how long a site stays listed after a ban. Its requests may wait that long for a new exit, and are counted only
	// when they end.
	banMemory = 5 * time.Minute
	// maxBannedSites bounds the sites that are remembered for that reason.
	maxBannedSites = 1_000
)

// recentBans has the time of the last ban by principal, then by host.
type recentBans map[string]map[string]time.Time

// add records a ban. If there are then too many sites, the principal that has the most loses the one whose last ban is the oldest.
func (r recentBans) add(principal, host string, now time.Time) {
	if r[principal] == nil {
		r[principal] = map[string]time.Time{}
	}
	r[principal][host] = now
	count := 0
	for _, hosts := range r {
		count += len(hosts)
	}
	if count <= maxBannedSites {
		return
	}
	largest := r[fair.Largest(r, func(hosts map[string]time.Time) int { return len(hosts) }, principal)]
	oldest := ""
	for candidate, at := range largest {
		if oldest == "" || at.Before(largest[oldest]) {
			oldest = candidate
		}
	}
	delete(largest, oldest)
}

func (r recentBans) expire(now time.Time) {
	for principal, hosts := range r {
		maps.DeleteFunc(hosts, func(_ string, at time.Time) bool { return now.Sub(at) > banMemory })
		if len(hosts) == 0 {
			delete(r, principal)
		}
	}
}
