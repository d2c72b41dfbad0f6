package catch

import (
	"net/netip"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyenv"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

// Routes say where caught connections go, unless the variables of their process say otherwise.
type Routes struct {
	// Gateways are all URLs at which the command can reach the gateway. The first is the http URL in
	// EGRESS_GATEWAY, with its credentials if it needs any.
	Gateways []string
	// APIs are the URLs of the APIs. Their hosts and ports are reached directly, like those of
	// Gateways, but not the names below them.
	APIs []string
	// NoProxy are the user's values of no_proxy and NO_PROXY.
	NoProxy []string
}

// routes are the Routes of one process.
type routes struct {
	gateway *url.URL
	// gatewayPorts are those of Routes.GatewayPorts.
	gatewayPorts []uint16
	// own has the host:port of each gateway and API.
	own     []string
	noProxy []string
}

// GatewayPorts returns the ports of Gateways. A URL can have a name, so a connection to the gateway
// is known by its port alone.
func (r Routes) GatewayPorts() (ports []uint16) {
	for _, address := range addressesOf(r.Gateways) {
		ports = append(ports, portOf(address))
	}
	return ports
}

func (r Routes) compile() routes {
	gateway, _ := url.Parse(r.Gateways[0]) // epx has printed it.
	return routes{
		gateway: gateway, gatewayPorts: r.GatewayPorts(),
		own: addressesOf(slices.Concat(r.Gateways, r.APIs)), noProxy: r.NoProxy,
	}
}

// addressesOf returns the host:port of each valid URL, in lower case.
func addressesOf(urls []string) (addresses []string) {
	for _, text := range urls {
		if u, err := url.Parse(text); err == nil && u.Host != "" {
			addresses = append(addresses, strings.ToLower(proxyenv.AddressOf(u)))
		}
	}
	return addresses
}

func portOf(address string) uint16 {
	_, text, _ := strings.CutLast(address, ":")
	port, _ := strconv.ParseUint(text, 10, 16) // No connection has the port of an invalid URL.
	return uint16(port)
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

// isGateway reports whether to has a port of the gateway.
func (r routes) isGateway(to netip.AddrPort) bool { return slices.Contains(r.gatewayPorts, to.Port()) }

// hasOwnPort reports whether to has the port of the gateway or of an API.
func (r routes) hasOwnPort(to netip.AddrPort) bool {
	return slices.ContainsFunc(r.own, func(address string) bool { return portOf(address) == to.Port() })
}
