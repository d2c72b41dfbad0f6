package metrics

import (
	"bufio"
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"
	"k8s.io/apimachinery/pkg/types"
)

// maxScrapes limits how many scrapes are served at the same time.
const maxScrapes = 4

// Handler responds to scrapes with the metrics that g gathers and the series of each proxy, in
// Prometheus' text format and uncompressed. It responds with 503 if four scrapes are already
// running, and with 500 if gathering fails. A slow scraper does not delay anything else.
//
// The series of proxies are in no registry, because a registry builds the whole response before its
// first byte is written. With 10,000 Proxies, that would take a tenth of the operator's memory for
// each scrape.
func (m *Metrics) Handler(g prometheus.Gatherer) http.Handler {
	slots := make(chan struct{}, maxScrapes)
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			http.Error(w, fmt.Sprintf("%d scrapes are under way; try again later", maxScrapes),
				http.StatusServiceUnavailable)
			return
		}

		families, err := g.Gather()
		if err != nil {
			http.Error(w, "gathering metrics: "+err.Error(), http.StatusInternalServerError)
			return
		}

		w.Header().Set("Content-Type", string(expfmt.NewFormat(expfmt.TypeTextPlain)))
		out := bufio.NewWriterSize(w, 32<<10)
		for _, family := range families {
			if _, err := expfmt.MetricFamilyToText(out, family); err != nil {
				return // the scraper has disconnected
			}
		}

		all := m.snapshot()
		for _, family := range proxyFamilies() {
			if err := family.write(out, all); err != nil {
				return
			}
		}
		_ = out.Flush() // an error could not be reported to the scraper
	})
}

// proxyFamily is a metric that has a series for each proxy.
type proxyFamily struct {
	name string
	kind string
	help string
	// value returns a proxy's value of the metric, or false if the proxy has no such series.
	value func(probeStats) (float64, bool)
}

func proxyFamilies() []proxyFamily {
	return []proxyFamily{
		{prefix + "healthcheck_failures_total", "counter", "Failed probes of a proxy.",
			func(p probeStats) (float64, bool) { return float64(p.failures), p.last > 0 }},
		{prefix + "healthcheck_last_duration_seconds", "gauge", "Duration of the last probe of a proxy.",
			func(p probeStats) (float64, bool) { return p.last.Seconds(), p.last > 0 }},
		{prefix + "healthcheck_target_refusals_total", "counter",
			"Probes for which the probe URL returned 401, 403 or 429 through the proxy.",
			func(p probeStats) (float64, bool) { return float64(p.refusals), p.refusals > 0 }},
	}
}

func (f proxyFamily) write(out *bufio.Writer, all []proxySample) error {
	// The HELP and TYPE lines are written with the first series, so a metric without series is left out.
	line := fmt.Appendf(nil, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", f.name, f.help, f.kind)
	for _, one := range all {
		value, ok := f.value(one.probeStats)
		if !ok {
			continue
		}

		// The names of Kubernetes objects are DNS names, so the label values need no escaping.
		for _, part := range [...]string{f.name, `{namespace="`, one.key.Namespace, `",proxy="`, one.key.Name, `"} `} {
			line = append(line, part...)
		}

		line = append(strconv.AppendFloat(line, value, 'g', -1, 64), '\n')
		if _, err := out.Write(line); err != nil {
			return err
		}
		line = line[:0]
	}
	return nil
}

type proxySample struct {
	key types.NamespacedName
	probeStats
}

// snapshot returns a sorted copy of the probe metrics of all proxies, so that probes can go on
// while the response to a scrape is written.
func (p *Probes) snapshot() []proxySample {
	p.mu.Lock()
	all := make([]proxySample, 0, len(p.of))
	for key, one := range p.of {
		all = append(all, proxySample{key, *one})
	}
	p.mu.Unlock()
	slices.SortFunc(all, func(a, b proxySample) int {
		return cmp.Or(strings.Compare(a.key.Namespace, b.key.Namespace), strings.Compare(a.key.Name, b.key.Name))
	})
	return all
}
