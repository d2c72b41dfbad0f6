package upgrade

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// everyFeature turns on each part of the first release's chart.
const everyFeature = `
replicas: 2
providers:
  kubernetes: {enabled: true, namespaces: [pods], createNamespaces: true}
  kvm: {enabled: true}
  gcp: {enabled: true}
  entries:
  - {name: pods, type: kubernetes, kubernetes: {namespace: pods, image: squid}}
discovery:
  token: {existingSecret: token}
  namedTokens: {existingSecret: tokens}
  tls: {existingSecret: tls}
flags: {drain-timeout: 5m, health-workers: 8, gc-dry-run: true}
monitoring:
  podMonitor: {enabled: true}
  rules: {enabled: true}
  dashboard: {enabled: true}
networkPolicy: {enabled: true}
podDisruptionBudget: {enabled: true}
extraEnv: [{name: OTEL_SERVICE_NAME, value: operator}]
`

// With --reuse-values, Helm renders the new templates with the defaults of the old chart in place
// of the new ones.
func TestChart_RendersTheSameWithTheDefaultsOfTheRelease(t *testing.T) {
	tier.Full(t, "runs Helm")
	eachRelease(t, renderWithTheDefaultsOf)
}

func renderWithTheDefaultsOf(t *testing.T, release string) {
	sh, dir := newShell(t).withHelm(), t.TempDir()
	sh.run(`test/upgrade/build "$2" "$1" manifests
		cp -r charts/egress-proxies-operator "$1/reused"
		cp "$1/charts/egress-proxies-operator/values.yaml" "$1/reused/"`, dir, release)

	values := filepath.Join(dir, "values.yaml")
	render := func(chart string) []string {
		return strings.Split(sh.run(`helm template egress-proxies-operator "$1" --values "$2"`, chart, values), "\n")
	}

	for name, text := range map[string]string{"the defaults": "discovery: {token: {existingSecret: token}}", "every feature": everyFeature} {
		write(t, values, text)
		// This shows that the release accepts these values.
		render(filepath.Join(dir, "charts/egress-proxies-operator"))
		if diff := cmp.Diff(render("charts/egress-proxies-operator"), render(filepath.Join(dir, "reused"))); diff != "" {
			t.Errorf("with %s, --reuse-values changes the manifests:\n%s", name, diff)
		}
	}
}
