package gcp

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	compute "google.golang.org/api/compute/v1"
)

const (
	// quotasEvery is how long quotas are cached. They change slowly, and each read costs an API call.
	quotasEvery = 10 * time.Minute
	// maxDetails is the maximum number of entries in the details of a health status.
	maxDetails = 32
)

// shownQuotas lists the quota metrics that VMs consume and that the health check reports.
var shownQuotas = []string{"CPUS", "INSTANCES", "IN_USE_ADDRESSES"}

// quotas caches the last quota read. The mutex is not held during the API call, so that health
// checks never wait for each other.
type quotas struct {
	mu    sync.Mutex
	asked time.Time
	shown map[string]string
}

// headroom adds the remaining quotas to details, using values that are at most quotasEvery old. The
// permission to read quotas is optional: if the read fails, no quotas are reported, and the read is
// retried after quotasEvery.
func (p *Provider) headroom(ctx context.Context, details map[string]string) {
	if len(p.config.Regions) == 0 {
		return
	}

	q := &p.quotas
	now := p.window.Clock.Now()
	q.mu.Lock()
	due := q.asked.IsZero() || now.Sub(q.asked) >= quotasEvery
	if due {
		q.asked = now
	}
	q.mu.Unlock()
	if due {
		shown := p.readQuotas(ctx)
		q.mu.Lock()
		q.shown = shown
		q.mu.Unlock()
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	for _, key := range slices.Sorted(maps.Keys(q.shown)) {
		if len(details) < maxDetails {
			details[key] = q.shown[key]
		}
	}
}

func (p *Provider) readQuotas(ctx context.Context) map[string]string {
	regions, err := p.api.regions(ctx)
	if err != nil {
		return nil // The failed request has already been logged.
	}

	shown := map[string]string{}
	for _, region := range p.config.Regions {
		shown["quota/"+region] = "the project has no such region"
	}

	for _, r := range regions {
		if _, ours := shown["quota/"+r.Name]; ours {
			shown["quota/"+r.Name] = left(r)
		}
	}
	return shown
}

func left(r *compute.Region) string {
	var all []string
	for _, metric := range shownQuotas {
		for _, q := range r.Quotas {
			if q.Metric == metric {
				all = append(all, fmt.Sprintf("%s %g of %g", metric, max(0, q.Limit-q.Usage), q.Limit))
			}
		}
	}
	return strings.Join(all, ", ")
}
