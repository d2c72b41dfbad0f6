package teams

import (
	"encoding/pem"
	"net/url"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyenv"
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

	api := in.api.Hostname()
	if proxyenv.MayBeAboveSites(in.api) {
		api = proxyenv.AddressOf(in.api)
	}
	direct := append([]string{"localhost", "127.0.0.1", api}, t.NoProxy...)
	variables := proxyenv.Variables(proxy.String(), proxy.String(), strings.Join(direct, ","))
	variables["EGRESS_API"], variables["DISCOVERY_TOKEN"] = in.api.String(), token

	// These are set without inspection too, so that turning it on later breaks no crawler.
	for _, name := range append(proxyenv.BundleNames(), "EGRESS_CA_FILE") {
		variables[name] = mountPath + bundleKey
	}
	variables["EGRESS_INSPECTION_CA_FILE"] = mountPath + inspectionKey

	data := map[string][]byte{}
	for name, value := range variables {
		data[name] = []byte(value)
	}
	return data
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
