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

// maxScrapes bounds how many scrapes are answered at one time.
const maxScrapes = 4

// Handler answers scrapes with what g gathers and the series of each proxy, in Prometheus' text format and uncompressed. Beyond
// four at one time it answers 503; 500 when gathering fails. A slow scraper holds up nobody else.
//
// The series of proxies are in no registry, because a registry builds the whole answer before its first byte is written: with 10,000
// Proxies, a tenth of the operator's memory for each scrape.
func (m *Metrics) Handler(g prometheus.Gatherer) http.Handler {
	places := make(chan struct{}, maxScrapes)
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		select {
		case places <- struct{}{}:
			defer func() { <-places }()
		default:
			http.Error(w, fmt.Sprintf("%d scrapes are under way; try again later", maxScrapes), http.StatusServiceUnavailable)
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
				return // the scraper has gone
			}
		}
		all := m.snapshot()
		for _, family := range proxyFamilies() {
			if err := family.write(out, all); err != nil {
				return
			}
		}
		_ = out.Flush() // there is nobody to tell
	})
}

// proxyFamily is a metric that has a series for each proxy.
type proxyFamily struct {
	name, kind, help string
	// value is false for a proxy without such a series.
	value func(probed) (float64, bool)
}

func proxyFamilies() []proxyFamily {
	return []proxyFamily{
		{prefix + "healthcheck_failures_total", "counter", "Failed probes of a proxy.",
			func(p probed) (float64, bool) { return float64(p.failures), p.last > 0 }},
		{prefix + "healthcheck_last_duration_seconds", "gauge", "Duration of the last probe of a proxy.",
			func(p probed) (float64, bool) { return p.last.Seconds(), p.last > 0 }},
		{prefix + "healthcheck_target_refusals_total", "counter", "Probes for which the probe URL returned 401, 403 or 429 through the proxy.",
			func(p probed) (float64, bool) { return float64(p.refusals), p.refusals > 0 }},
	}
}

func (f proxyFamily) write(out *bufio.Writer, all []shown) error {
	line := fmt.Appendf(nil, "# HELP %s %s\n# TYPE %[1]s %[3]s\n", f.name, f.help, f.kind) // goes out with the first series
	for _, one := range all {
		value, ok := f.value(one.probed)
		if !ok {
			continue
		}
		// Names of objects are DNS names: there is nothing to escape.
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

type shown struct {
	key types.NamespacedName
	probed
}

// snapshot returns a sorted copy, so that probes go on while it is written.
func (p *Probes) snapshot() []shown {
	p.mu.Lock()
	all := make([]shown, 0, len(p.of))
	for key, one := range p.of {
		all = append(all, shown{key, *one})
	}
	p.mu.Unlock()
	slices.SortFunc(all, func(a, b shown) int {
		return cmp.Or(strings.Compare(a.key.Namespace, b.key.Namespace), strings.Compare(a.key.Name, b.key.Name))
	})
	return all
}
