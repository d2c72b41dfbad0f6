package fleet

import (
	"k8s.io/utils/lru"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Converter makes the snapshots for a Store. A fleet has few distinct sets of attributes, so the
// Converter lets snapshots share one copy of each set. It is safe for concurrent use.
type Converter struct{ alike *lru.Cache }

// NewConverter returns a Converter.
func NewConverter() *Converter { return &Converter{alike: lru.New(maxAlike)} }

// Snapshot converts p as FromObject does. allowTenantTrust lets spec.endpoint.siteCA take effect.
func (c *Converter) Snapshot(p *v1alpha1.Proxy, creds *provider.Credentials, allowTenantTrust bool) *Proxy {
	next := FromObject(p, creds)
	if allowTenantTrust {
		next.trustSiteCA(p.Spec.Endpoint)
	}
	share(c.alike, &next.Attributes)
	return next
}
