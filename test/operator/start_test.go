package operator

import (
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// TestAnOperatorThatDoesNotKnowTheFleetSaysSo checks that an operator responds with 503 and is not
// ready until it knows the fleet. A crawler treats no_match as final, and a rollout ends the old
// Pod as soon as the new one is ready.
func TestAnOperatorThatDoesNotKnowTheFleetSaysSo(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.add("one", w.external(noContent))
	first := w.start()
	w.allReady()
	fatal(t, first.stop(t))

	open := make(chan struct{})
	second := w.startWith(interceptAPI(t, func(r *http.Request) func() {
		if strings.HasSuffix(r.URL.Path, "/secrets") {
			select {
			case <-open:
			case <-r.Context().Done():
			}
		}
		return nil
	}))

	kubelet, who := &operatorProcess{api: second.probes}, second.crawler(t, testToken)
	second.eventually(t, "/healthz", http.StatusOK)
	eventually.True(t, "it leads", func() bool { return strings.Contains(second.log.String(), "Starting EventSource") })
	if got := who.lease("", leaseRequest); got.status != http.StatusServiceUnavailable {
		t.Errorf("a lease before the fleet is known: %+v", got)
	}
	if live, ready := kubelet.status("/healthz"), kubelet.status("/readyz"); live != http.StatusOK || ready != http.StatusServiceUnavailable {
		t.Errorf("/healthz %d and /readyz %d before the fleet is known", live, ready)
	}

	close(open)
	var got reply
	eventually.True(t, "another answer", func() bool { got = who.lease("", leaseRequest); return got.status != http.StatusServiceUnavailable })
	if got.status != http.StatusCreated {
		t.Errorf("the first answer that is final: %+v", got)
	}
	kubelet.eventually(t, "/readyz", http.StatusOK)
}

func TestBadConfigurationEndsTheStartWithOneClearMessage(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeCertificate(t, dir)
	const local = "providers:\n- name: a\n  type: local\n  local:\n    stateDir: /nonexistent/x\n"
	key, certFlag := "--discovery-tls-key-file="+dir+"/tls.key", "--discovery-tls-cert-file="+dir

	for name, c := range map[string]struct {
		providers       string
		env, args, want []string
	}{
		"an unknown type":        {"providers:\n- name: a\n  type: cloud9\n", nil, nil, []string{"cloud9", "line 3", "local"}},
		"an unknown key":         {local + "    colour: red\n", nil, nil, []string{"colour", "line 6"}},
		"not YAML":               {"providers: [", nil, nil, []string{"line"}},
		"an empty pool":          {local, nil, nil, []string{"pool", `"a"`}},
		"a bad flag":             {noProviders, nil, []string{"--health-workers=0"}, []string{"--health-workers=0", "1 to 10000"}},
		"no token":               {noProviders, []string{"DISCOVERY_TOKEN="}, []string{"--require-auth"}, []string{"no token is set"}},
		"a missing certificate":  {noProviders, nil, []string{certFlag + "/missing.crt", key}, []string{certFlag + "/missing.crt"}},
		"a key as a certificate": {noProviders, nil, []string{certFlag + "/tls.key", key}, []string{certFlag + "/tls.key"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := startOperatorWith(t, c.env, c.providers, c.args...)
			if p.wait(t) == nil {
				t.Fatal("it started")
			}

			for _, want := range c.want {
				if !strings.Contains(p.log.String(), want) {
					t.Errorf("%q is not in %q", want, p.log)
				}
			}
			if strings.Contains(p.log.String(), testToken) {
				t.Error("the token is in the output")
			}
		})
	}
}
