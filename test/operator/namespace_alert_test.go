package operator

import (
	"fmt"
	"net/http"
	"os/exec"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/hack/monitoring/sources"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// The test gives the shipped rules an hour of the operator's real metrics. It is not parallel,
// because this operator watches all namespaces.
func TestAnAlertNamesTheNamespaceWhoseProxiesAreDead(t *testing.T) {
	if _, err := exec.LookPath("promtool"); err != nil {
		t.Skip("promtool is not installed; hack/install test installs it")
	}

	dead, healthy, cordoned := newWorld(t), newWorld(t), newWorld(t)
	broken, working := dead.external(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusBadGateway) }), healthy.external(noContent)
	for i := range 4 {
		dead.add(fmt.Sprint("exit-", i), broken)
	}
	for i := range 16 {
		healthy.add(fmt.Sprint("exit-", i), working, rarelyProbed)
	}
	broken.Cordoned = true
	cordoned.add("exit", broken)

	p := startOperator(t, noProviders, loopbackAllowed)
	healthy.allReady()
	var metrics string
	eventually.True(t, "four Unhealthy proxies", func() bool {
		metrics = scrape(p.metrics)
		return sample(metrics, `proxy_operator_proxies_withheld{reason="unhealthy"}`) == "4"
	})

	var series strings.Builder
	for line := range strings.Lines(metrics) {
		if name, value, _ := strings.Cut(strings.TrimSpace(line), " "); strings.HasPrefix(name, "proxy_operator_namespace_") {
			fmt.Fprintf(&series, "{series: '%s', values: %sx60},", name, value)
		}
	}

	rules, err := sources.ReadRules("../../" + sources.RulesDir)
	fatal(t, err)
	groups, err := rules.File()
	fatal(t, err)
	unit := fmt.Sprintf(`rule_files: [%q]
tests:
- interval: 1m
  input_series: [%s]
  promql_expr_test:
  - expr: count by (namespace) (ALERTS{alertname="EgressNamespaceDown", alertstate="firing"})
    eval_time: 1h
    exp_samples: [{labels: '{namespace=%q}', value: 1}]
`, tempFile(t, "rules.yaml", string(groups)), series.String(), dead.ns)
	if out, err := exec.CommandContext(t.Context(), "promtool", "test", "rules", tempFile(t, "unit.yaml", unit)).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}
