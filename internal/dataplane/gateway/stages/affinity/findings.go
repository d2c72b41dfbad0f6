package affinity

import (
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxFindings bounds the findings that are kept for one principal.
	maxFindings = 16
	// findingTime is how long a finding is still reported after the last request that gave evidence
	// for it.
	findingTime = 5 * time.Minute
)

// sighting has the details of a request that are needed to report a finding about it.
type sighting struct {
	principal string
	namespace string
	host      string
	at        time.Time
}

func sightingOf(req *pipeline.Request) sighting {
	host := strings.Clone(req.SiteHost) // The copy keeps the request's head from staying in memory.
	return sighting{
		principal: req.From.Principal,
		namespace: req.LastTry.Proxy().Namespace,
		host:      host,
		at:        req.Record.Arrived,
	}
}

// findings has the findings about crawls that need a session. It is safe for concurrent use.
type findings struct {
	mu    sync.Mutex
	byKey fair.LRU[findingKey, *finding]
}

// findingKey identifies a finding. It has a registered domain and not a host, because the hosts of
// a domain share their cookies.
type findingKey struct {
	conclusion gatewayapi.Conclusion
	principal  string
	domain     string
}

type finding struct {
	first sighting
	last  time.Time
}

func (all *findings) note(c gatewayapi.Conclusion, seen sighting) {
	key := findingKey{c, seen.principal, message.RegisteredDomain(seen.host)}
	all.mu.Lock()
	defer all.mu.Unlock()

	if known := all.byKey.Get(key); known != nil {
		known.last = seen.at
		return
	}
	all.byKey.Put(seen.principal, key, &finding{first: seen, last: seen.at}, 1)
	all.byKey.Trim(seen.principal, maxFindings)
}

func (all *findings) report(r *gatewayapi.Report, now time.Time) {
	all.mu.Lock()
	defer all.mu.Unlock()

	for key, f := range all.byKey.All() {
		switch {
		case now.Sub(f.last) > findingTime:
			all.byKey.Delete(key)
		case len(r.Findings) < gatewayapi.MaxFindings:
			r.Findings = append(r.Findings, gatewayapi.Finding{
				Namespace: f.first.namespace, Host: f.first.host, Principal: key.principal, Conclusion: key.conclusion,
				For: gatewayapi.MillisOf(now.Sub(f.first.at)),
			})
		}
	}
}
