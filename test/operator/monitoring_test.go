package operator

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	promapi "github.com/prometheus/client_golang/api"
	promv1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"

	"github.com/egress-proxies/egress-proxies-operator/hack/monitoring/dashboard"
	"github.com/egress-proxies/egress-proxies-operator/hack/monitoring/sources"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

var monitoring = flag.Bool("monitoring", false, "run TestMonitoring; make monitoring sets it")

// These are the job labels that the PodMonitors produce in a cluster.
const (
	operatorJob = "egress-proxies-system/egress-proxies-operator"
	gatewayJob  = "egress-proxies-system/egress-proxies-gateway"
)

// TestMonitoring lets a real Prometheus with the shipped rules scrape two operators and a gateway
// during normal operation and faults. Every query of the dashboards must then have data, every rule
// must have been evaluated, and every metric that is named anywhere must be exposed.
func TestMonitoring(t *testing.T) {
	if !*monitoring {
		t.Skip("make monitoring runs it")
	}
	rules, err := sources.ReadRules("../../" + sources.RulesDir)
	fatal(t, err)

	s := newScenario(t)
	p := startPrometheus(t, rules, s)

	p.shows(fmt.Sprintf("count(up{job=%q} == 1) == 2", operatorJob))
	p.run.Start = time.Now()
	s.play(p.shows)
	// A series that the last event created needs two samples for a rate, and one evaluation of the
	// rules.
	p.shows(fmt.Sprintf("min(timestamp(up)) * 1000 >= %d", time.Now().Add(2*time.Second).UnixMilli()))
	p.run.End = time.Now()

	queries := dashboardQueries(t)
	p.checkQueries(queries)
	p.checkRules(len(rules.Exprs))
	maps.Copy(queries, rules.Exprs)
	checkExposed(t, queries, scrape(s.leader.metrics), scrape(s.standby.metrics))
	s.end()
}

type prometheus struct {
	*testing.T
	api promv1.API
	run promv1.Range
}

func startPrometheus(t *testing.T, rules sources.Rules, s *scenario) *prometheus {
	groups, err := rules.File()
	fatal(t, err)
	config, address := fmt.Sprintf(`global: {scrape_interval: 1s, evaluation_interval: 1s}
rule_files: [%q]
scrape_configs:
- job_name: %s
  honor_labels: true
  static_configs:
  - {targets: [%q], labels: {namespace: egress-proxies-system, pod: operator-0, instance: operator-0}}
  - {targets: [%q], labels: {namespace: egress-proxies-system, pod: operator-1, instance: operator-1}}
  - {targets: [%q], labels: {job: %s}}
`, tempFile(t, "rules.yml", string(groups)), operatorJob, s.leader.metrics, s.standby.metrics, s.gateway.status, gatewayJob), ports.Address(t)

	if _, err := exec.LookPath("prometheus"); err != nil {
		t.Fatalf("%v; hack/install monitoring installs it", err)
	}
	launch(t, "prometheus", nil, "--config.file", tempFile(t, "prometheus.yml", config), "--storage.tsdb.path", t.TempDir(), "--web.listen-address", address, "--log.level=warn")

	c, err := promapi.NewClient(promapi.Config{Address: "http://" + address})
	fatal(t, err)
	return &prometheus{T: t, api: promv1.NewAPI(c), run: promv1.Range{Step: time.Second}}
}

// shows waits until expr has a result.
func (p *prometheus) shows(expr string) {
	p.Helper()
	eventually.Within(time.Minute).Succeeds(p.T, expr, func() error {
		result, _, _, err := p.api.Query(p.Context(), expr, time.Now())
		if err == nil && len(result.(model.Vector)) == 0 {
			err = errors.New("no result")
		}
		return err
	})
}

// wantData fails the test unless expr had a finite value at some time of the run.
func (p *prometheus) wantData(what, expr string) {
	result, _, _, err := p.api.QueryRange(p.Context(), expr, p.run)
	all, _ := result.(model.Matrix)
	finite := func(s model.SamplePair) bool {
		return !math.IsNaN(float64(s.Value)) && !math.IsInf(float64(s.Value), 0)
	}
	if !slices.ContainsFunc(all, func(series *model.SampleStream) bool { return slices.ContainsFunc(series.Values, finite) }) {
		p.Errorf("%s has no data: %s (%v)", what, expr, err)
	}
}

// dashboardQueries returns the expressions of all panels and annotations, keyed by a description.
func dashboardQueries(t *testing.T) map[string]string {
	queries := map[string]string{}
	for _, b := range dashboard.Boards() {
		d, err := dashboard.Read("../../" + b.File)
		fatal(t, err)
		for _, panel := range d.Graphs() {
			for _, target := range panel.Targets {
				queries[fmt.Sprintf("query %d (panel %q)", len(queries), panel.Title)] = target.Expr
			}
		}
		for _, a := range d.Annotations.List {
			queries[fmt.Sprintf("query %d (annotation %q)", len(queries), a.Name)] = a.Expr
		}
	}
	return queries
}

func (p *prometheus) checkQueries(queries map[string]string) {
	// These values select all series, and use the intervals that Grafana chooses for a short time
	// range.
	variables := map[string]string{"job": operatorJob, "gateway": gatewayJob, "namespace": ".*", "provider": ".*", "__rate_interval": "8s", "__interval": "1s"}

	for what, expr := range queries {
		filled, unknown := dashboard.Substitute(expr, variables)
		if unknown != nil {
			p.Errorf("%s has the unknown variables %v", what, unknown)
		}
		p.wantData(what, filled)
	}
	p.Logf("checked %d queries of the dashboards", len(queries))
}

func (p *prometheus) checkRules(want int) {
	loaded, err := p.api.Rules(p.Context(), nil)
	fatal(p.T, err)

	healthy := 0
	for _, group := range loaded.Groups {
		for _, rule := range group.Rules {
			if record, ok := rule.(promv1.RecordingRule); ok && record.Health == promv1.RuleHealthGood {
				p.wantData("the rule", record.Name)
			} else if alert, ok := rule.(promv1.AlertingRule); !ok || alert.Health != promv1.RuleHealthGood {
				p.Errorf("the rule %+v is not healthy", rule)
			}
			healthy++
		}
	}

	if p.Logf("checked %d rules", healthy); healthy != want {
		p.Errorf("%d rules are loaded, want %d", healthy, want)
	}
}

// checkExposed checks that one of the scrapes has each metric that an expression or a page of the
// docs names.
func checkExposed(t *testing.T, expressions map[string]string, scrapes ...string) {
	named, err := sources.NamesInPages("../../docs")
	fatal(t, err)
	for what, expr := range expressions {
		for _, name := range sources.Names(expr) {
			named[name] = append(named[name], what)
		}
	}

	t.Logf("checked %d metric names", len(named))

	for _, text := range scrapes {
		exposed, err := sources.Exposed(strings.NewReader(text))
		fatal(t, err)
		maps.DeleteFunc(named, func(name string, _ []string) bool { return exposed[name] })
	}
	for name, where := range named {
		t.Errorf("%s is not exposed; it is named in %s", name, strings.Join(where, ", "))
	}
}
