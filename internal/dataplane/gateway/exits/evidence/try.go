package evidence

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
)

// Try describes one use of one exit for one host, which is what every piece of evidence is about.
type Try struct {
	Principal, Host string
	Site            site.Site
	// Scope is where the evidence is kept. Sites.RecordClass can change it.
	Scope Scope
	// Crawled is nil unless the request is a part of a crawl.
	Crawled *breadth.Host
	// Bound says that the request has a session or a login, so that no other exit gets its pages.
	Bound bool

	// Spec is the state of the proxy when it was chosen. GroupKey has its namespace and its group.
	Spec     *gatewayapi.Proxy
	GroupKey string
	// ExitID is equal for exits that a site cannot tell apart.
	ExitID string
	// Proxy is the record of the proxy. VendorID is the record of the exit if the proxy rotates, and otherwise nil.
	Proxy    *Proxy
	VendorID *VendorID
}

// SiteKey returns the key of the whole site, even if the try belongs to a narrower scope.
func (t *Try) SiteKey() blocks.Key { return blocks.Key{Namespace: t.Spec.Namespace, Site: t.Site.Key} }

func (t *Try) qualityKey() quality.Key {
	key := quality.Key{Namespace: t.Spec.Namespace, Site: t.Site.Key, Tier: t.Spec.Tier}
	if t.VendorID != nil {
		key.Vendor = t.Spec.ID
	}
	return key
}
