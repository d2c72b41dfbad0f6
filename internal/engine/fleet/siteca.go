package fleet

import (
	"crypto/x509"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// HasValidSiteCA reports whether e, which can be nil, has a siteCA with at least one certificate.
func HasValidSiteCA(e *v1alpha1.Endpoint) bool {
	return e != nil && e.SiteCA != "" && x509.NewCertPool().AppendCertsFromPEM([]byte(e.SiteCA))
}

// trustSiteCA makes probes and gateways trust the siteCA of e for connections through p. It
// modifies p, which must not be shared yet.
func (p *Proxy) trustSiteCA(e *v1alpha1.Endpoint) {
	if HasValidSiteCA(e) {
		p.SiteCA = e.SiteCA
		p.Probe.CABundle = slices.Concat(p.Probe.CABundle, []byte("\n"+e.SiteCA))
	}
}
