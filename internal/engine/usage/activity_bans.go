package usage

import (
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// banMemory is how long an Activity's summary lists a site after a ban, even without traffic. The
	// site's requests may wait that long for a new exit, and a request is counted only when it ends.
	banMemory = 5 * time.Minute
	// maxBannedSites limits how many sites an Activity keeps listing because they have recently
	// banned an exit.
	maxBannedSites = 1_000
)

// recentBans holds the time of the last ban, keyed by principal and then by host.
type recentBans map[string]map[string]time.Time

// add records a ban. If more than maxBannedSites sites are then remembered, it takes the principal
// with the most sites and forgets the site whose last ban is the oldest.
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
