package judgement

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// Subject is what a piece of evidence is about: the principal, the host and the exit of one try.
type Subject struct {
	Principal string
	Host      string
	Site      site.Site
	// Scope names the record in which the evidence is kept: that of the whole site, or of a part
	// with a limit of its own. Sites.RecordClass can change it.
	Scope Scope
	// Crawled is the record of the principal's crawl of the host. It is nil unless the request is a
	// part of a crawl.
	Crawled *breadth.Host
	// Bound says that the request has a session or a login, so that its pages are all fetched
	// through one exit.
	Bound bool

	// Spec is the state of the proxy when it was chosen.
	Spec *gatewayapi.Proxy
	// GroupKey has the namespace and the group of the proxy.
	GroupKey string
	// ExitID is equal for exits that a site cannot tell apart.
	ExitID string
	// Proxy is the record of the proxy.
	Proxy *Proxy
	// VendorID is the record of the exit if the proxy rotates, and otherwise nil.
	VendorID *VendorID
}

// SiteKey returns the key of the whole site, even if the evidence of the try is kept for only a
// part of the site (see Scope).
func (sub *Subject) SiteKey() blocks.Key {
	return blocks.Key{Namespace: sub.Spec.Namespace, Site: sub.Site.Key}
}

func (sub *Subject) qualityKey() quality.Key {
	key := quality.Key{Namespace: sub.Spec.Namespace, Site: sub.Site.Key, Tier: sub.Spec.Tier}
	if sub.VendorID != nil {
		key.Vendor = sub.Spec.ID
	}
	return key
}
