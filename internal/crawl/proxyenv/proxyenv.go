// Package proxyenv names the variables that lead a crawler to the gateway. epx run sets them for its
// command, and the operator puts them into a team's Secret.
package proxyenv

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"strings"
)

// Variables returns the variables for a gateway's URL and a value of NO_PROXY. proxy is the URL for
// the standard variables, which can differ from that in EGRESS_GATEWAY.
func Variables(gateway, proxy, noProxy string) map[string]string {
	variables := map[string]string{"EGRESS_GATEWAY": gateway, "NODE_USE_ENV_PROXY": "1"}
	// Clients disagree on which case wins, so both get the same value.
	for name, value := range map[string]string{
		"http_proxy": proxy, "https_proxy": proxy, "all_proxy": proxy, "no_proxy": noProxy,
		"ws_proxy": proxy, "wss_proxy": proxy, // aiohttp reads only these for a WebSocket.
	} {
		variables[name] = value
		variables[strings.ToUpper(name)] = value
	}
	return variables
}

// BundleNames are the variables that name a file of trusted certificates for OpenSSL, httpx, aiohttp
// and Go; curl; requests; git; and Node.
func BundleNames() []string {
	return []string{"SSL_CERT_FILE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "GIT_SSL_CAINFO", "NODE_EXTRA_CA_CERTS"}
}

// MayBeAboveSites reports whether the host of u is a name with which the names of sites can end.
// NO_PROXY cannot have such a name without its port, because clients match its entries as suffixes.
func MayBeAboveSites(u *url.URL) bool {
	host := u.Hostname()
	_, notAddress := netip.ParseAddr(host)
	isService := strings.HasSuffix(host, ".svc") || strings.HasSuffix(host, ".svc.cluster.local")
	return host != "" && notAddress != nil && host != "localhost" && !isService
}

// AddressOf returns the host and port of an http or https URL.
func AddressOf(u *url.URL) string {
	if u.Scheme == "https" {
		return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443"))
	}
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80"))
}
