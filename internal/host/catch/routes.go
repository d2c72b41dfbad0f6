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

// Routes say where caught connections go, unless the variables of their process say otherwise.
type Routes struct {
	// Gateway is the http URL that the proxy variables name, with its credentials if it needs any.
	Gateway *url.URL
	// Own are the URLs of the gateway and the APIs. Their hosts and ports are reached directly, but
	// not the names below them.
	Own []string
	// NoProxy are the user's values of no_proxy and NO_PROXY.
	NoProxy []string
}

// routes are the Routes of one process.
type routes struct {
	gateway *url.URL
	// own has the host:port of each of Routes.Own.
	own     []string
	noProxy []string
}

func (r Routes) compile() routes {
	compiled := routes{gateway: r.Gateway, noProxy: r.NoProxy}
	for _, text := range r.Own {
		if u, err := url.Parse(text); err == nil {
			compiled.own = append(compiled.own, strings.ToLower(through.AddressOf(u)))
		}
	}
	return compiled
}

// with returns the routes of a process that has these NAME=VALUE variables. A script may have added
// to NO_PROXY, and an inner epx run has its own gateway, session and count of losses.
func (r routes) with(variables []string) routes {
	for _, variable := range variables {
		switch name, value, _ := strings.Cut(variable, "="); name {
		case "no_proxy", "NO_PROXY":
			r.noProxy = append(slices.Clip(r.noProxy), value)
		case "EGRESS_GATEWAY":
			if u, err := url.Parse(value); err == nil && u.Scheme == "http" {
				r.gateway = u
			}
		}
	}
	return r
}

// mayBeSite reports whether an address is one at which sites are.
func mayBeSite(to netip.AddrPort) bool {
	isWeb := to.Port() == httpPort || to.Port() == httpsPort
	return isWeb && !(forwardproxy.DestinationPolicy{}).Internal(to.Addr())
}

// isDirect reports whether a host:port in lower case is exempt from the gateway.
func (r routes) isDirect(address string) bool {
	if slices.Contains(r.own, address) {
		return true
	}

	var entries []string
	for _, entry := range (through.Environment{NoProxy: r.noProxy}).Exempted() {
		if !slices.Contains(r.own, strings.ToLower(entry)) {
			// For curl and Python, an entry with a leading dot also matches the domain itself.
			entries = append(entries, strings.TrimPrefix(entry, "."))
		}
	}
	config := httpproxy.Config{HTTPProxy: "proxy", NoProxy: strings.Join(entries, ",")}
	proxy, err := config.ProxyFunc()(&url.URL{Scheme: "http", Host: address})
	return proxy == nil && err == nil
}

// isGateway reports whether to has the gateway's port. The gateway's URL can have a name, so the
// address is not compared.
func (r routes) isGateway(to netip.AddrPort) bool {
	return strings.HasSuffix(through.AddressOf(r.gateway), ":"+strconv.Itoa(int(to.Port())))
}
