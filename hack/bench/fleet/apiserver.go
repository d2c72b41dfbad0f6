package main

import (
	"bytes"
	"context"
	"slices"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
	"k8s.io/client-go/kubernetes"
)

// tally is how often what was written, by verb, resource and status code.
type tally map[string]int

func (t tally) total() (n int) {
	for _, one := range t {
		n += one
	}
	return n
}

// accepted counts those that the server has taken: a write that was refused is none that a bare client would have to make.
func (t tally) accepted(resource string) (n int) {
	for what, one := range t {
		if strings.Contains(what, " "+resource) && strings.Contains(what, " 20") {
			n += one
		}
	}
	return n
}

// less is what has been written since.
func (t tally) less(before tally) tally {
	out := tally{}
	for what, n := range t {
		if n -= before[what]; n > 0 {
			out[what] = n
		}
	}
	return out
}

// writes is what has been written of Proxies and Events so far, by the API server's own count. The election's Lease and ProviderHealth
// objects are heartbeats, whatever the size of the fleet.
func (w *world) writes(ctx context.Context) (n tally, err error) {
	c, err := kubernetes.NewForConfig(w.config)
	if err != nil {
		return nil, err
	}
	text, err := c.RESTClient().Get().AbsPath("/metrics").DoRaw(ctx)
	if err != nil {
		return nil, err
	}
	families, err := parse(text)
	if err != nil {
		return nil, err
	}
	n = tally{}
	for _, m := range families["apiserver_request_total"].GetMetric() {
		l := labels(m)
		if slices.Contains([]string{"POST", "PUT", "PATCH", "DELETE", "APPLY"}, l["verb"]) && (l["resource"] == "proxies" || l["resource"] == "events") {
			n[strings.Trim(l["verb"]+" "+l["resource"]+"/"+l["subresource"], "/")+" "+l["code"]] += int(m.GetCounter().GetValue())
		}
	}
	return n, nil
}

func parse(text []byte) (map[string]*dto.MetricFamily, error) {
	p := expfmt.NewTextParser(model.UTF8Validation)
	return p.TextToMetricFamilies(bytes.NewReader(text))
}

func labels(m *dto.Metric) map[string]string {
	out := map[string]string{}
	for _, l := range m.GetLabel() {
		out[l.GetName()] = l.GetValue()
	}
	return out
}
