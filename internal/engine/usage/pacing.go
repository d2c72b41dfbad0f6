package usage

import (
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// Pacing sums up the request rates and the queues of one or more rate-limited sites.
type Pacing struct {
	RateLimit site.RateLimit
	// Learned is the lowest rate limit that has been learned for these sites, in requests per
	// second for each exit. It is 0 if there is none.
	Learned float64
	// Waiting counts the requests that are queued because of the rate limit.
	Waiting int
	// Wait is how long the oldest queued request has waited.
	Wait time.Duration
}

// Add includes the status of one rate-limited site in p. It counts the site's queued requests of
// principal, or those of all principals if principal is "".
func (p *Pacing) Add(s pace.Status, principal string) {
	p.RateLimit = s.RateLimit
	if s.Learned > 0 && (p.Learned == 0 || s.Learned < p.Learned) {
		p.Learned = s.Learned
	}

	for owner, queue := range s.Queues {
		if principal == "" || owner == principal {
			p.Waiting += queue.Waiting
			p.Wait = max(p.Wait, queue.Wait)
		}
	}
}

// PacingBySite sums up the statuses of rate-limited hosts by the Site object that governs them. The
// hosts of a namespace that have no Site share the name "". A host can have separate request queues
// for its Crawl-delay, its sections and its owners, which count for the host's Site. The queues of
// a hosting platform, whose hosts share one limit, count for the Site that names the platform. The
// rates that were learned for sections, owners and platforms are left out.
func PacingBySite(statuses []pace.Status, index *site.Index) map[types.NamespacedName]Pacing {
	sums := map[types.NamespacedName]Pacing{}
	for _, s := range statuses {
		governing := index.Find(s.Namespace, s.Host)
		isDelay := governing.ObeysRobots() && s.Site == site.CrawlDelayKey(s.Host)
		_, _, isSection := site.ParseSectionKey(s.Site)
		_, isOwner := site.ParseOwnerKey(s.Site)
		platform, isPlatform := site.ParsePlatformKey(s.Site)
		switch {
		case isPlatform:
			governing = platformSite(index, s.Namespace, platform)
			s.Learned = 0
		case isSection, isOwner:
			s.Learned = 0
		case governing.Key != s.Site && !isDelay: // the Sites have changed since the last request
			continue
		}

		name := types.NamespacedName{Namespace: s.Namespace}
		if governing.Spec != nil {
			name.Name = governing.Spec.Name
		}
		s.RateLimit = governing.RateLimit()
		sum := sums[name]
		sum.Add(s, "")
		sums[name] = sum
	}
	return sums
}

// platformSite returns the Site object in the namespace that defines the named hosting platform,
// whose hosts share one rate limit. For a built-in platform, the result has no Spec.
func platformSite(index *site.Index, namespace, platform string) site.Site {
	for _, spec := range index.Specs() {
		if spec.HostsWithHeader != nil && spec.Namespace == namespace && spec.Name == platform {
			return site.Site{Spec: spec}
		}
	}
	return site.Site{}
}
