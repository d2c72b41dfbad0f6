package fleet

import (
	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// Upstream returns how to connect through the proxy at e. tls and creds can be nil.
func (e Endpoint) Upstream(tls *v1alpha1.EndpointTLS, creds *provider.Credentials, external bool) proxyspec.Proxy {
	p := proxyspec.Proxy{Scheme: e.Scheme, Host: e.Host, Port: uint16(e.Port), External: external} //nolint:gosec // the schema bounds it
	p.Certificate = e.Certificate
	if tls != nil {
		p.CABundle, p.ServerName = tls.CABundle, tls.ServerName
	}
	if creds != nil {
		p.Username, p.Password = creds.Username, creds.Password
	}
	return p
}
