package operator

import (
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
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
	key, certFlag := "--discovery-tls-key-file="+dir+"/tls.key", "--discovery-tls-cert-file="+dir

	for name, c := range map[string]struct {
		providers       string
		env, args, want []string
	}{
		"a misspelt list":        {"provider: []", nil, nil, []string{"line 1", "`providers: []`"}},
		"not YAML":               {"providers: [", nil, nil, []string{"line"}},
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

// TestAnInvalidProviderIsSkippedAtTheStart restarts the operator with mistakes that a reload would
// have survived.
func TestAnInvalidProviderIsSkippedAtTheStart(t *testing.T) {
	t.Parallel()
	x := newCloudOnHost(t, 161)
	cloud, spare := x.entry("cloud", "project-a", ""), x.entry("spare", "project-b", "")
	p := x.start()
	x.add("used", x.vm("cloud"), attribute("name", "used"))
	x.allReady()

	// The Proxy asks for a replacement, which only its own provider may carry out.
	fatal(t, p.stop(t))
	x.annotate("used", v1alpha1.AnnotationReplace, "now")
	calls := x.calls()

	for i, c := range []struct{ entry, want string }{
		{cloud + "    projekt: project-a\n", "projekt"},
		{cloud + "  maxInstanzes: 1\n", "maxInstanzes"},
		{cloud + cloud, "is already used"},
	} {
		if i > 0 {
			fatal(t, p.stop(t))
		}
		x.publish(providersOf(c.entry, spare))
		p = x.start()

		eventually.True(t, "the report of "+c.want, func() bool {
			got := x.accepted("cloud")
			return strings.HasPrefix(got, "False InvalidConfiguration: ") && strings.Contains(got, c.want) &&
				strings.HasPrefix(x.health("cloud", v1alpha1.ConditionReady), "False InvalidConfiguration: ")
		})
		eventually.True(t, "a lease of the skipped provider's proxy", func() bool {
			return p.crawler(t, testToken).lease("", `{"selector":{"name":"used"},"ttlSeconds":1}`).status == http.StatusCreated
		})
		if got := sample(scrape(p.metrics), "proxy_operator_provider_config_last_reload_successful"); got != "0" {
			t.Errorf("with %s, the metric of the last reload is %q", c.want, got)
		}
		if !strings.Contains(p.log.String(), c.want) {
			t.Errorf("the log does not mention %s", c.want)
		}
	}

	eventually.True(t, "the Proxy shown as unmanaged", func() bool { return strings.Contains(x.provisioned("used"), "unmanaged") })
	if got := x.provisioned("used"); !strings.Contains(got, "or the providers file has an error") {
		t.Errorf("the status suggests only that the provider is missing: %s", got)
	}
	x.add("other", x.vm("spare"))
	eventually.True(t, "an instance of the valid provider", func() bool { return x.ready("other") })
	if got := x.calls(); got != calls+1 {
		t.Errorf("%d calls have changed something, want only the creation", got-calls)
	}

	x.publish(providersOf(cloud, spare))
	eventually.True(t, "the corrected provider at work", func() bool {
		return strings.HasPrefix(x.accepted("cloud"), "True ") && x.calls() > calls+1 &&
			strings.HasPrefix(x.health("cloud", v1alpha1.ConditionReady), "True ")
	})
}
