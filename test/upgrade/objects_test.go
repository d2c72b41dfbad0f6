package upgrade

import (
	"fmt"
	"maps"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/test/admin"
)

// secrets has a password for Proxies, and cloud-init that uses it.
const secrets = `
apiVersion: v1
kind: Secret
metadata: {name: login, labels: {crawl.example.com/proxy-auth: "true"}}
type: kubernetes.io/basic-auth
stringData: {username: crawler, password: first-password}
---
apiVersion: v1
kind: Secret
metadata: {name: squid, labels: {crawl.example.com/cloud-init: "true"}}
stringData: {user-data: "#cloud-config\nruncmd: ['install-proxy ${PROXY_PORT} ${PROXY_USERNAME} ${PROXY_PASSWORD}']\n"}
`

// kinds are the kinds of objects whose fields an upgrade must keep.
const kinds = "proxies,providerhealths,secrets"

const withLogin = ", auth: {secretRef: {name: login}}"

// createProxies creates a Proxy for each name, with those fields in its spec, and waits until all
// are Ready. It returns the names.
func createProxies(sh admin.Shell, site string, specs map[string]string) []string {
	sh.T.Helper()
	manifests := secrets
	for name, spec := range specs {
		manifests += fmt.Sprintf(`---
apiVersion: crawl.example.com/v1alpha1
kind: Proxy
metadata: {name: %[1]s}
spec: {attributes: {name: %[1]s}, healthCheck: {url: %[2]q, interval: 2s}, %[3]s}
`, name, site, spec)
	}
	sh.Run(`kubectl apply -f - <<<"$1"; kubectl wait --for=condition=Ready proxy --all --timeout=2m`, manifests)
	return slices.Sorted(maps.Keys(specs))
}

func awaitProviders(sh admin.Shell, names ...string) {
	sh.T.Helper()
	sh.Run(`for name; do for what in create condition=Ready; do kubectl wait --for=$what "providerhealth/$name" --timeout=2m; done; done`, names...)
}

// reconcileAll changes every Proxy, and returns once the operator has observed the new generations.
// The changed field does not affect an instance.
func reconcileAll(sh admin.Shell) {
	sh.T.Helper()
	sh.Run(`kubectl patch $(kubectl get proxies -o name) --type=merge -p '{"spec":{"attributes":{"upgraded":"yes"}}}'
		kubectl wait --for='jsonpath={.status.observedGeneration}=2' proxy --all --timeout=2m`)
}
