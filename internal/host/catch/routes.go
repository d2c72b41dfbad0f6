package catch

import (
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

const httpPort, httpsPort = 80, 443

// Routes say where caught connections go.
type Routes struct {
	// Gateway is the http URL that the proxy variables name, with its credentials if it needs any.
	Gateway *url.URL
	// Own are the URLs of the gateway and the APIs. Their hosts and ports are reached directly, but
	// not the names below them.
	Own []string
	// NoProxy are the user's entries of NO_PROXY.
	NoProxy []string
}

// routes are compiled Routes.
type routes struct {
	gateway *url.URL
	// own has the host:port of each of Routes.Own.
	own []string
	// proxyFor returns nil for a URL in NO_PROXY.
	proxyFor func(*url.URL) (*url.URL, error)
}

func (r Routes) compile() routes {
	compiled := routes{gateway: r.Gateway}
	for _, text := range r.Own {
		if u, err := url.Parse(text); err == nil {
			compiled.own = append(compiled.own, strings.ToLower(through.AddressOf(u)))
		}
	}

	var entries []string
	for _, entry := range r.NoProxy {
		// For curl and Python, an entry with a leading dot also matches the domain itself.
		entries = append(entries, strings.TrimPrefix(entry, "."))
	}
	config := httpproxy.Config{HTTPProxy: r.Gateway.Host, NoProxy: strings.Join(entries, ",")}
	compiled.proxyFor = config.ProxyFunc()
	return compiled
}

// catches reports whether a connection to an address may be one to a site.
func (r routes) catches(to netip.AddrPort) bool {
	isWeb := to.Port() == httpPort || to.Port() == httpsPort
	return isWeb && !(forwardproxy.DestinationPolicy{}).Internal(to.Addr()) && !r.isDirect(to.String())
}

// isDirect reports whether a host:port in lower case is exempt from the gateway.
func (r routes) isDirect(address string) bool {
	if slices.Contains(r.own, address) {
		return true
	}
	proxy, err := r.proxyFor(&url.URL{Scheme: "http", Host: address})
	return proxy == nil && err == nil
}

// isGateway reports whether to has the gateway's port. The gateway's URL can have a name, so the
// address is not compared.
func (r routes) isGateway(to netip.AddrPort) bool {
	return strings.HasSuffix(through.AddressOf(r.gateway), ":"+strconv.Itoa(int(to.Port())))
}
