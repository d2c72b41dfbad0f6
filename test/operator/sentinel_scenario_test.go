package operator

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// scenarioProxies lists the Proxies of the scenario with their providers. Those that become Ready
// come first.
var scenarioProxies = []struct{ name, entry string }{
	{"one", "cloud"}, {"orphan", "cloud"}, {"spare-1", "spare"}, {"spare-2", "spare"}, {"spare-3", "spare"},
	{"quoted", "quoting"}, {"refused", "denied"}, {"pod", "pods"}, {"guest-a", "hypervisors"}, {"guest-b", "hypervisors"}, {"guest-c", "hypervisors"},
}

// patience is a time limit that is long enough for a busy machine.
const patience = 2 * time.Minute

// TestNoSecretIsShown takes an operator through its whole lifecycle at the highest log level. No
// log line, Event, condition, metric, span, list or error may contain a secret, and each log line
// and span must have the required format.
func TestNoSecretIsShown(t *testing.T) {
	t.Parallel()
	x := newSecretsWorld(t)
	entries := x.entries(x.machines(89, 8, handling(t, x.recordingSecrets(x.serveAsProxy))))
	x.publish(entries)
	leader := x.run(true)
	leader.eventually(t, "/v1/proxies", http.StatusOK)
	standby := x.run(false)
	standby.eventually(t, "/v1/proxies", http.StatusServiceUnavailable)

	x.createFleet()
	x.exerciseAPI(leader)
	x.loadInvalidFiles(leader, entries)
	x.failProbes()

	// Orphan one of a provider's instances, and all instances of another provider. No sweep gets the
	// list of those meanwhile, because the breaker opens only if one sweep sees them all as new orphans.
	eventually.Within(patience).True(t, "a sweep", sweeps(leader.metrics))
	func() {
		x.spareLists.Lock()
		defer x.spareLists.Unlock()
		x.orphan("orphan", "spare-1", "spare-2", "spare-3")
		eventually.Within(patience).True(t, "the orphans", func() bool { return x.gone("spare-1") && x.gone("spare-2") && x.gone("spare-3") })
	}()
	x.annotate("one", v1alpha1.AnnotationReplace, x.s.at("a replace annotation"))
	eventually.Within(patience).True(t, "the replacement", func() bool { p := x.get("one"); return x.ready("one") && p.Status.Instance.Attempt == 2 })
	eventually.Within(patience).True(t, "the orphan found", func() bool { return leader.hasLogged("WARNING: deleting an orphan") })
	eventually.Within(patience).True(t, "the breaker", func() bool {
		return leader.hasLogged("WARNING: the orphan breaker holds") && x.recorder.has("OrphanBreakerOpen")
	})

	numbers := scrape(leader.metrics)
	if !strings.Contains(numbers, "proxy_operator_") {
		t.Error("there are no metrics")
	}
	x.s.absent(t, "the metrics", numbers)

	for _, p := range scenarioProxies {
		x.remove(p.name)
	}
	eventually.Within(patience).True(t, "a VM deleted by the traced leader", func() bool { return x.gone("one") })
	fatal(t, leader.stop(t))
	standby.eventually(t, "/v1/proxies", http.StatusOK)
	eventually.Within(patience).True(t, "a reconcile by the standby", func() bool { return standby.hasLogged("pass") })
	x.remove("ext")
	eventually.Within(patience).True(t, "the end", func() bool { return x.gone("ext") })
	fatal(t, standby.stop(t))

	x.checkOutput(leader, standby)
	x.checkTraces()
}

// createFleet creates the Proxies, and waits until each is Ready or has failed with an error that
// echoes the request.
func (x *secretsWorld) createFleet() {
	t := x.T
	for _, p := range scenarioProxies {
		spec := x.vm(p.entry)
		switch p.entry {
		case "hypervisors":
			spec.Placement = &v1alpha1.Placement{Zone: "hv-" + p.name[len(p.name)-1:], MachineType: "small", Image: "debian"}
		case "pods":
			spec.Placement = nil
		}
		x.plant(p.name, spec)
	}
	x.plant("ext", x.external(noContent))

	// The API server rejects an endpoint that contains a secret, so no operator sees it.
	bad := &v1alpha1.Proxy{Namespace: x.ns, Name: "bad", Spec: v1alpha1.ProxySpec{
		Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: "user:" + x.s.at("an endpoint") + "@192.0.2.1", Port: 3128},
	}}
	if err := x.c.Create(t.Context(), bad); err == nil {
		t.Error("an endpoint with a password is accepted")
	}

	for _, name := range []string{"one", "orphan", "spare-1", "spare-2", "spare-3", "ext"} {
		eventually.Within(patience).True(t, name+" Ready", func() bool { return x.ready(name) })
	}
	for name, reason := range map[string]string{
		"quoted": v1alpha1.ReasonPermanentError, "refused": v1alpha1.ReasonProviderUnavailable, "pod": v1alpha1.ReasonProviderUnavailable,
	} {
		eventually.Within(patience).True(t, name+" with "+reason, func() bool { return strings.HasPrefix(x.provisioned(name), "False "+reason) })
	}
	for _, name := range []string{"guest-a", "guest-b", "guest-c"} {
		eventually.Within(patience).True(t, name+" refused", func() bool { return x.get(name).Status.Phase != "" && len(x.provisioned(name)) > 20 })
	}
	eventually.Within(patience).True(t, "the image refused", func() bool { return strings.Contains(x.provisioned("guest-a"), "403") })
}

// exerciseAPI sends valid and invalid requests to the API. Only a response with a lease may contain
// credentials, and only for a client with a token.
func (x *secretsWorld) exerciseAPI(p *operatorProcess) {
	t := x.T
	bearer := "Bearer " + x.s.at("a token of the file")
	status, lease := x.ask(p, http.MethodPost, "/v1/leases", bearer, x.s.at("an Idempotency-Key"), `{"target":"shop.example"}`)
	if status != http.StatusCreated || !strings.Contains(lease, x.s.at("a user")) || !strings.Contains(lease, x.s.at("a password")) {
		t.Errorf("a lease: %d %s", status, lease)
	}
	x.s.absent(t, "a lease", lease, "a user", "a password")

	_, after, _ := strings.Cut(lease, `"leaseID":"`)
	id, _, _ := strings.Cut(after, `"`)
	x.s.register("a lease's ID", id)
	// A traceparent that is not valid starts a new trace.
	if res, _ := p.request(http.MethodGet, "/v1/leases/"+id, http.Header{"Authorization": {bearer}, "Traceparent": {"not one"}}, ""); res.StatusCode != http.StatusOK {
		t.Errorf("reading the lease: %d", res.StatusCode)
	}

	for _, r := range []struct {
		method, path, token, key, body string
		want                           int
	}{
		{http.MethodGet, "/v1/proxies", bearer, "", "", 200},
		{http.MethodGet, "/v1/proxies?healthy=true", "Bearer t0ken-of-the-test", "", "", 200},
		{http.MethodGet, "/v1/proxies/" + x.ns + "/one", bearer, "", "", 200},
		{http.MethodGet, "/v1/proxies?attr.k=" + x.s.at("a query"), bearer, "", "", 200},
		{http.MethodGet, "/v1/proxies?" + x.s.at("a parameter") + "=1", bearer, "", "", 400},
		{http.MethodGet, "/" + x.s.at("a path"), bearer, "", "", 404},
		{http.MethodGet, "/v1/leases/" + x.s.at("an unknown lease"), bearer, "", "", 404},
		{x.s.at("a method"), "/v1/proxies", bearer, "", "", 405},
		{http.MethodGet, "/v1/proxies", "Bearer " + x.s.at("a wrong token"), "", "", 401},
		{http.MethodGet, "/v1/proxies", "Basic " + x.s.at("a wrong scheme"), "", "", 401},
		{http.MethodPost, "/v1/leases", bearer, "", `{"selector":{"k":"` + x.s.at("a selector") + `"}}`, 409},
		{http.MethodPost, "/v1/leases", bearer, "", `{"selector":{"` + x.s.at("a selector's key") + `!":"v"}}`, 400},
		{http.MethodPost, "/v1/leases", bearer, "", `{"target":"https://u:` + x.s.at("a target") + `@shop.example/"}`, 400},
		{http.MethodPost, "/v1/leases", bearer, "", `{"` + x.s.at("a member") + `":1}`, 400},
		{http.MethodPost, "/v1/leases", bearer, "", `{"ttlSeconds":"` + x.s.at("a value of another type") + `"}`, 400},
		{http.MethodPost, "/v1/leases", bearer, "", x.s.at("a body"), 400},
		{http.MethodPost, "/v1/leases", bearer, x.s.at("an Idempotency-Key"), `{}`, 422},
		{http.MethodPost, "/v1/leases/" + id + "/report", bearer, "", `{"result":"` + x.s.at("a result") + `"}`, 400},
		{http.MethodPost, "/v1/leases/" + id + "/report", bearer, "", `{"result":"banned"}`, 204},
		{http.MethodPost, "/v1/leases/" + id + "/renew", bearer, "", `{}`, 200},
		{http.MethodGet, "/healthz", bearer, "", "", 200},
		{http.MethodDelete, "/v1/leases/" + id, bearer, "", "", 204},
	} {
		status, answer := x.ask(p, r.method, r.path, r.token, r.key, r.body)
		if status != r.want {
			t.Errorf("%s %s %s: %d, want %d: %s", r.method, r.path, r.body, status, r.want, answer)
		}

		// An error for an authenticated client may quote its method, path or body. No response may
		// quote a header.
		var own []string
		if r.want != http.StatusUnauthorized {
			own = x.s.in(r.method + r.path + r.body)
		}
		if strings.HasSuffix(r.path, "/renew") {
			own = append(own, "a user", "a password")
		}
		x.s.absent(t, "the answer to "+r.method+" "+r.path+" "+r.body, answer, own...)
	}
}

// loadInvalidFiles makes the operator read providers files and token files that have secrets in the
// wrong places.
func (x *secretsWorld) loadInvalidFiles(p *operatorProcess, entries string) {
	t := x.T
	gcp := "- name: " + x.named("worse") + "\n  type: gcp\n  gcp:\n    project: project-a\n    firewall: {existingSourceRanges: [10.0.0.0/8]}\n"
	for i, text := range []string{
		entries + gcp + "    passwrd: " + x.s.at("an unknown key") + "\n",
		entries + gcp + "    diskSizeGb: " + x.s.at("a number") + "\n",
		entries + gcp + "    anonymous: " + x.s.at("a bool") + "\n",
		entries + gcp + "    endpoint: https://u:" + x.s.at("an endpoint's URL") + "@compute.test/\n",
		entries + gcp + "    serviceAccount: " + x.s.at("an object") + "\n",
		entries + gcp + "    labels: {a: [" + x.s.at("a list") + "]}\n",
		entries + "- name: " + x.named("worse") + "\n  type: gcp\n  password: " + x.s.at("a key of an entry") + "\n",
		entries + "- {name: [" + x.s.at("half a file") + "\n",
		strings.Replace(entries, "project: project-a\n", "project: project-b\n", 1), // in use
	} {
		before := strings.Count(p.log.String(), `"level":"error"`)
		x.publish(text)
		eventually.Within(patience).True(t, fmt.Sprintf("complaint %d about the entries", i), func() bool { return strings.Count(p.log.String(), `"level":"error"`) > before })
	}

	x.publish(entries)
	eventually.Within(patience).True(t, "the entries accepted", func() bool { return strings.HasPrefix(x.accepted("cloud"), "True ") })

	for i, text := range []string{
		"tokens: [" + x.s.at("half a file of tokens") + "\n",
		"tokens:\n- {name: b, tokn: " + x.s.at("a mistyped member") + "}\n",
		"tokens:\n- {name: b, " + x.s.at("a token as a member") + ": 1}\n",
		"tokens:\n- {name: " + x.s.at("a token as a name") + "!, token: aaaaaaaaaaaaaaaaaaaa}\n",
	} {
		before := strings.Count(p.log.String(), "stay in force")
		x.writeTokens(text)
		eventually.Within(patience).True(t, fmt.Sprintf("complaint %d about the tokens", i), func() bool { return strings.Count(p.log.String(), "stay in force") > before })
	}

	x.writeTokens(x.tokenFile("another token of the file"))
	eventually.Within(patience).True(t, "the new token", func() bool {
		return p.crawler(t, x.s.at("another token of the file")).get("/v1/proxies").status == http.StatusOK
	})
}

// failProbes first makes all proxies reject the credentials. It then makes them fail together with
// the probe URL and the control URL.
func (x *secretsWorld) failProbes() {
	t := x.T
	// A shared cause needs five proxies that start to fail together, so none may still be failing
	// from the step before.
	all := func(what string, met func(name string) bool) {
		for _, name := range []string{"one", "orphan", "spare-1", "spare-2", "spare-3"} {
			eventually.Within(patience).True(t, name+": "+what, func() bool { return met(name) })
		}
	}

	x.proxyMode.Store(refusing)
	all("the credentials refused", func(name string) bool { return x.healthy(name, v1alpha1.ReasonProxyAuthFailed) })
	x.proxyMode.Store(serving)
	all("healthy again", x.ready)

	x.broken.Store(true)
	x.proxyMode.Store(failing)
	eventually.Within(patience).True(t, "a suspicion", func() bool {
		return x.healthy("one", v1alpha1.ReasonSharedCauseSuspected) || x.healthy("spare-1", v1alpha1.ReasonSharedCauseSuspected)
	})

	x.broken.Store(false)
	eventually.Within(patience).True(t, "the proxies alone are at fault", func() bool {
		return x.healthy("one", v1alpha1.ReasonBadResponse) || x.healthy("one", v1alpha1.ReasonProxyRefused) || x.healthy("one", v1alpha1.ReasonUnexpectedStatus)
	})

	x.proxyMode.Store(serving)
	eventually.Within(patience).True(t, "healthy once more", func() bool { return x.ready("one") })
}
