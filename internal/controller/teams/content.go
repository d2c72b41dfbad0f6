package teams

import (
	"cmp"
	"encoding/pem"
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/tokenlist"
)

const (
	// mountPath is where the variables expect the ConfigMap.
	mountPath = "/etc/egress-proxies/"
	// bundleKey has everything that a crawler must trust.
	bundleKey = "ca.crt"
	// inspectionKey has only the CA for inspection, which is empty if there is none.
	inspectionKey = "inspection-ca.crt"
)

// installation is what the objects of all teams are made from.
type installation struct {
	api, gateway      *url.URL
	key, gatewayToken string
	// inspectionCA, apiCA and roots are PEM text.
	inspectionCA, apiCA, roots []byte
}

// variables returns the data of a team's Secret. They are those of epx run, as far as they need no
// process beside the crawler.
func (in installation) variables(t tokenlist.Team) map[string][]byte {
	token, user := t.Token(in.key), t.Name
	if t.Inspect && len(in.inspectionCA) > 0 {
		user += ",inspect"
	}
	proxy := *in.gateway
	proxy.User = url.UserPassword(user, server.GatewayPassword(in.gatewayToken, token))

	data := map[string][]byte{}
	set := func(value string, names ...string) {
		for _, name := range names {
			data[name] = []byte(value)
		}
	}
	set(in.api.String(), "EGRESS_API")
	set(token, "DISCOVERY_TOKEN")

	// Clients disagree on which case wins, so both get the same value.
	for _, name := range []string{"http_proxy", "https_proxy", "ws_proxy", "wss_proxy", "all_proxy"} {
		set(proxy.String(), name, strings.ToUpper(name))
	}
	set(proxy.String(), "EGRESS_GATEWAY")
	set("1", "NODE_USE_ENV_PROXY")
	direct := append([]string{"localhost", "127.0.0.1", noProxyEntry(in.api)}, t.NoProxy...)
	set(strings.Join(direct, ","), "no_proxy", "NO_PROXY")

	// These are set without inspection too, so that turning it on later breaks no crawler.
	set(mountPath+bundleKey,
		"EGRESS_CA_FILE", "SSL_CERT_FILE", "CURL_CA_BUNDLE", "REQUESTS_CA_BUNDLE", "GIT_SSL_CAINFO", "NODE_EXTRA_CA_CERTS")
	set(mountPath+inspectionKey, "EGRESS_INSPECTION_CA_FILE")
	return data
}

// noProxyEntry exempts the API. Clients match a name as a suffix, so one below which sites can lie
// gets its port.
func noProxyEntry(api *url.URL) string {
	host := api.Hostname()
	if strings.HasSuffix(host, ".svc") || strings.HasSuffix(host, ".svc.cluster.local") {
		return host
	}
	return net.JoinHostPort(host, cmp.Or(api.Port(), map[string]string{"http": "80", "https": "443"}[api.Scheme]))
}

// certificates returns the data of every team's ConfigMap.
func (in installation) certificates() map[string]string {
	return map[string]string{
		bundleKey:     onlyCertificates(slices.Concat(in.inspectionCA, in.apiCA, []byte("\n"), in.roots)),
		inspectionKey: string(in.inspectionCA),
	}
}

// onlyCertificates drops everything else from PEM text, so that a misplaced key reaches no team.
func onlyCertificates(text []byte) string {
	var out strings.Builder
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == "CERTIFICATE" {
			out.Write(pem.EncodeToMemory(block))
		}
	}
	return out.String()
}
