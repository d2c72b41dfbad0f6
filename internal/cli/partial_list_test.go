//go:build unix

package cli

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
)

func TestPartialList_IsUsedOnlyByCommandsThatPruneNothing(t *testing.T) {
	r := newRunRig(t, nil)
	isolate(t)
	for _, paging := range []string{`"total": 900`, `"page": 1, "total_pages": 2`} {
		vendor := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			fmt.Fprintf(w, `{"data": [%q], %s}`, r.proxyAddress, paging)
		}))
		t.Cleanup(vendor.Close)

		const probe, warning = "--probe-url=http://probe.test/", "Warning: the list is partial"
		list := vendor.URL + "/?limit=1&page=1"
		runSteps(t, nil, []step{
			{"check --timeout=5m " + probe + " " + list, 0, "(?s)" + warning + ".*1 entry: 1 working"},
			{"import --source acme --dry-run " + list, exit.Invalid, "the list is partial"},
		})

		out, err := r.epx(t.Context(), "run", probe, "--proxies", list, "--", "true").CombinedOutput()
		if err != nil || !strings.Contains(string(out), warning) {
			t.Errorf("with %s, epx run has ended with %v:\n%s", paging, err, out)
		}

		serve := r.epx(t.Context(), "serve", probe, "--proxies", list)
		if out, _ := serve.CombinedOutput(); serve.ProcessState.ExitCode() != exit.Invalid ||
			!strings.Contains(string(out), "the list is partial") {
			t.Errorf("with %s, epx serve has ended with %v:\n%s", paging, serve.ProcessState, out)
		}
	}
}
