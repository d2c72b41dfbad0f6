package affinity

import (
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxFindings is for one principal.
	maxFindings = 16
	// findingTime is how long a finding outlasts the last request that has shown it.
	findingTime = 5 * time.Minute
)

// sighting is what a finding needs to know about a request.
type sighting struct {
	principal, namespace, host string
	at                         time.Time
}

func sightingOf(req *pipeline.Request) sighting {
	host := strings.Clone(req.SiteHost) // it is a part of the request's head
	return sighting{
		principal: req.From.Principal,
		namespace: req.LastTry.Proxy().Namespace,
		host:      host,
		at:        req.Record.Arrived,
	}
}

// findings has the crawls that need a session. It is safe for concurrent use.
type findings struct {
	mu    sync.Mutex
	byKey fair.LRU[findingKey, *finding]
}

// findingKey has a registered domain, because its hosts share their cookies.
type findingKey struct {
	conclusion        gatewayapi.Conclusion
	principal, domain string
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
