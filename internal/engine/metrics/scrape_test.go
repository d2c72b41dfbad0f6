package metrics_test

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

func ask(t *testing.T, h http.Handler) *httptest.ResponseRecorder {
	t.Helper()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil))
	return w
}

// gather returns what Prometheus' parser reads in a scrape, sorted by name.
func (f *fixture) gather(t *testing.T) []*dto.MetricFamily {
	t.Helper()
	w := ask(t, f.Handler(f.registry))
	parser := expfmt.NewTextParser(model.LegacyValidation)
	byName, err := parser.TextToMetricFamilies(w.Body)
	if err != nil || expfmt.ResponseFormat(w.Header()).FormatType() != expfmt.TypeTextPlain {
		t.Fatalf("%d %v: %v", w.Code, w.Header(), err)
	}

	return slices.SortedFunc(maps.Values(byName), func(a, b *dto.MetricFamily) int {
		return strings.Compare(a.GetName(), b.GetName())
	})
}

func TestAScrapeAllocatesNothingForEachProxy(t *testing.T) {
	const n = 10_000
	f := newFixture(t)
	for i := range n {
		f.ObserveProbe("ns", fmt.Sprint("proxy-", i), time.Second, true, v1alpha1.ReasonProbeSucceeded)
	}

	h := f.Handler(prometheus.NewRegistry())
	if got := strings.Count(ask(t, h).Body.String(), `{namespace="ns",proxy="proxy-`); got != 2*n {
		t.Errorf("%d series, want %d", got, 2*n)
	}
	if got := testing.AllocsPerRun(2, func() { ask(t, h) }); got > n/20 {
		t.Errorf("%.0f allocations for %d proxies", got, n)
	}
}

func TestScrapesAreBoundedAndFailAsAWhole(t *testing.T) {
	const places = 4
	entered, leave := make(chan struct{}, places+2), make(chan struct{})
	h := newFixture(t).Handler(prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		entered <- struct{}{}
		<-leave
		return nil, errors.New("broken")
	}))

	var all sync.WaitGroup
	for range places {
		all.Go(func() { ask(t, h) })
		<-entered
	}

	if w := ask(t, h); w.Code != http.StatusServiceUnavailable {
		t.Errorf("one too many: %d", w.Code)
	}

	close(leave)
	all.Wait()
	if w := ask(t, h); w.Code != http.StatusInternalServerError || !strings.Contains(w.Body.String(), "broken") {
		t.Errorf("with the places free again: %d %s", w.Code, w.Body)
	}
}
