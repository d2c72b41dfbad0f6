package operator

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
)

func (p *operatorProcess) isCutOff() bool {
	since := sample(scrape(p.metrics), "proxy_operator_cut_off_since_timestamp_seconds")
	return since != "" && since != "0"
}

func (p *operatorProcess) leads() bool {
	return sample(scrape(p.metrics), `leader_election_master_status{name="egress-proxies-operator"}`) == "1"
}

// outage is a crawl whose operators reach the API server through a link that can fail. Its ledger has
// a lease of each kind, a session, a ban and a spent Budget.
type outage struct {
	*crawl
	link    *apiLink
	service *service
	leader  *operatorProcess
	standby *operatorProcess
	gateway *gatewayProcess
	crawler crawler

	openLease, cappedLease reply
	sessionExit            string
}

// newOutage starts one operator without a store, or two with Valkey.
func newOutage(t *testing.T, subnet, replicas int, args ...string) *outage {
	x := &outage{crawl: &crawl{world: newWorld(t)}, link: newAPILink(t)}
	x.site, x.providers, x.env = x.startSite("127.0.0.1:0"), providersOf(x.local(subnet, 6)), x.link.env
	for name, kind := range map[string]string{"open-1": "open", "open-2": "open", "paid": "paid"} {
		x.add(name, x.localProxy(), attribute("kind", kind))
	}
	x.add("capped", x.localProxy(), attribute("kind", "capped"), func(s *v1alpha1.ProxySpec) { s.MaxConcurrentLeases = new(int32(2)) })

	if replicas == 2 {
		args = append(args, "--lease-store", newStore(t, "valkey"))
	}

	x.service = newService(x.world)
	x.leader = x.service.replica(x.startOperator, args...)
	x.allReady()
	x.service.front.eventually(t, "/v1/proxies", http.StatusOK)
	if replicas == 2 {
		x.standby = x.service.replica(x.startOperator, args...)
	}

	x.use(x.service.front)
	x.crawler = x.service.front.crawler(t, testToken)
	(&meteredCrawl{vendorCrawl: &vendorCrawl{crawl: x.crawl}}).addBudget("paid", `{selector: {kind: paid}, period: Month, maxBytes: "1000"}`)

	x.gateway = x.startGateway()
	x.fillLedger()
	return x
}

func (x *outage) fillLedger() {
	x.openLease = x.crawler.lease("", `{"selector":{"kind":"open"},"ttlSeconds":3600}`)
	x.cappedLease = x.crawler.lease("", `{"selector":{"kind":"capped"},"ttlSeconds":3600}`)
	x.crawler.send(http.MethodPost, "/v1/leases/"+x.openLease.LeaseID+"/report", "", `{"result":"banned","target":"shop.example","cooldownSeconds":3600}`)
	x.sessionExit = x.gateway.exit(x.site, "kind=open", "session=kept")
	eventually.True(x.T, "the Budget is spent", x.budgetIsSpent)
	x.wantLedger("before the outage")
}

func (x *outage) budgetIsSpent() bool {
	_, _, err := fetch(x.gateway.url("kind=paid"), nil, "http://"+x.site)
	return err != nil && strings.Contains(err.Error(), "is spent")
}

func (x *outage) wantLedger(when string) {
	x.Helper()
	for _, l := range []reply{x.openLease, x.cappedLease} {
		if r := x.crawler.get("/v1/leases/" + l.LeaseID); l.LeaseID == "" || r.status != http.StatusOK || r.Epoch != l.Epoch {
			x.Errorf("%s, the lease %+v is %+v", when, l, r)
		}
	}
	if r := x.crawler.get("/v1/cooldowns"); len(r.Cooldowns) == 0 {
		x.Errorf("%s, the cooldowns are %+v", when, r)
	}
	if exit := x.gateway.exit(x.site, "kind=open", "session=kept"); exit != x.sessionExit {
		x.Errorf("%s, the session has moved from %s to %s", when, x.sessionExit, exit)
	}
	if !x.budgetIsSpent() {
		x.Errorf("%s, the Budget is not spent", when)
	}
}

// serve makes one request of each kind that a leader must serve while it is cut off from the API
// server.
func (x *outage) serve(session string) error {
	list, l := x.crawler.get("/v1/proxies?healthy=true"), x.crawler.lease("", open)
	renewed := x.crawler.send(http.MethodPost, "/v1/leases/"+x.openLease.LeaseID+"/renew", "", `{"ttlSeconds":3600}`)
	x.crawler.send(http.MethodDelete, "/v1/leases/"+l.LeaseID, "", "")

	_, _, err := fetch(x.gateway.url("kind=open", "session="+session, "wait=0"), nil, "http://"+x.site)

	if len(list.Proxies) < 4 || l.status != http.StatusCreated || renewed.status != http.StatusOK {
		return errors.Join(err, fmt.Errorf("the list is %+v, the lease %+v and the renewal %+v", list, l, renewed))
	}
	return err
}

// crawlFor sends requests for the given time, and returns the longest period in which the operator
// did not serve them.
func (x *outage) crawlFor(length time.Duration) (longestGap time.Duration) {
	began := time.Now()
	served := began
	for i := 0; time.Since(began) < length && idle(x.Context(), 200*time.Millisecond); i++ {
		if err := x.serve(fmt.Sprint("new-", began.UnixMilli(), "-", i)); err != nil {
			x.Logf("after %s: %v", time.Since(began), err)
			longestGap = max(longestGap, time.Since(served))
			continue
		}
		served = time.Now()
	}
	return longestGap
}

func (x *outage) wantCutOff() {
	x.Helper()
	eventually.True(x.T, "the leader is cut off", x.leader.isCutOff)
	eventually.Succeeds(x.T, "the leader serves", func() error { return x.serve("while-cut-off") })
	eventually.True(x.T, "the log says so", func() bool { return x.leader.hasLogged("cut off from the API server") })

	status, err := x.api.Status(x.Context())
	if err != nil || status.CutOffSince.IsZero() || x.leader.leads() {
		x.Errorf("the status is %+v and %v", status, err)
	}

	if ready := page(x.leader.probes, "/readyz"); ready != "ok" {
		x.Errorf("/readyz says %q", ready)
	}

	response, text := x.leader.request(http.MethodPost, "/v1/leases", http.Header{"Authorization": {"Bearer " + testToken}}, capped)
	want, wantText := http.StatusCreated, "leaseID"
	if x.standby != nil { // The replicas share Valkey.
		want, wantText = http.StatusServiceUnavailable, "cut off"
	}
	if response.StatusCode != want || !response.Close || !strings.Contains(text, wantText) {
		x.Errorf("a request for a capped proxy got %d, close=%t and %s", response.StatusCode, response.Close, text)
	}
	x.releaseLeaseIn(text)
}

// releaseLeaseIn ends the lease in a response, if there is one.
func (x *outage) releaseLeaseIn(response string) {
	var lease reply
	if json.Unmarshal([]byte(response), &lease) == nil && lease.LeaseID != "" {
		x.crawler.send(http.MethodDelete, "/v1/leases/"+lease.LeaseID, "", "")
	}
}

// outlast runs an outage of at least the given length. It returns the longest gap in the service,
// and the time from the end of the outage until the leader acts again.
func (x *outage) outlast(fault apiFault, length time.Duration) (gap, recovery time.Duration) {
	instances := x.processes()
	x.link.set(fault)
	gap = x.crawlFor(length)
	x.wantCutOff()
	if length > 0 && gap == 0 && strings.Contains(x.gateway.log.String(), "not connected") {
		x.Error("the gateway has lost its watch")
	}

	x.gateway.kill(x.T)
	x.gateway = x.startGatewayAt(x.gateway.address)
	x.wantLedger("with a gateway that has restarted during the outage")
	x.add("late", x.localProxy())

	x.link.set(apiWorks)
	ended := time.Now()
	eventually.Within(2*time.Minute).True(x.T, "the late Proxy has an instance", func() bool { return len(x.processes()) > len(instances) })
	recovery = time.Since(ended)
	x.allReady()

	x.wantLedger("after the outage")
	if r := x.crawler.lease("", capped); r.status != http.StatusCreated || !x.leader.leads() || x.leader.isCutOff() {
		x.Errorf("after the outage, a request for a capped proxy got %+v, and the same replica leads: %t", r, x.leader.leads())
	}
	for _, p := range x.all("is listed", func(*v1alpha1.Proxy) bool { return true }) {
		if attempt := p.Status.Instance.Attempt; attempt != 1 {
			x.Errorf("%s is at its attempt %d", p.Name, attempt)
		}
	}

	x.Logf("the longest gap was %s, and the leader acted %s after the outage", gap, recovery)
	if x.standby != nil {
		fatal(x.T, x.standby.stop(x.T))
	}
	fatal(x.T, x.leader.stop(x.T))
	return gap, recovery
}

func TestOutage_TheOnlyOperatorKeepsItsLedger(t *testing.T) {
	t.Parallel()
	newOutage(t, 60, 1, shortElection).outlast(apiIsSilent, 0)
}

func TestOutage_WithValkeyCappedProxiesAreWithheld(t *testing.T) {
	tier.Full(t, "it waits for the end of a term")
	t.Parallel()
	x := newOutage(t, 40, 2, shortElection)
	x.link.set(apiRefuses)
	x.wantCutOff()
}

func TestOutage_OfAMinuteLosesNothing(t *testing.T) {
	tier.Full(t, "each case lasts for over a minute")
	t.Parallel()
	for i, fault := range []apiFault{apiRefuses, apiIsSilent, apiIsSlow, apiDeniesWrites} {
		for replicas, installation := range map[int]string{1: "one_without_a_store", 2: "two_with_valkey"} {
			name := strings.ReplaceAll(string(fault), " ", "_") + "_" + installation
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				gap, recovery := newOutage(t, 60+2*i+replicas, replicas).outlast(fault, time.Minute)
				timing.AtMost(t, "gap_while_api_server_"+name, gap, 6*time.Second)
				timing.AtMost(t, "recovery_after_api_server_"+name, recovery, time.Minute)
			})
		}
	}
}

func TestOutage_AnAPIServerThatComesAndGoesCostsNothing(t *testing.T) {
	tier.Full(t, "it lasts for over a minute")
	t.Parallel()
	x := newOutage(t, 69, 2)

	for i := range 10 {
		x.link.set([]apiFault{apiRefuses, apiIsSilent}[i%2])
		x.crawlFor(time.Duration(2+i) * time.Second)
		x.link.set(apiWorks)
		x.crawlFor(2 * time.Second)
	}

	_, recovery := x.outlast(apiRefuses, 0)
	timing.AtMost(t, "recovery_after_flapping", recovery, 30*time.Second)
}

func TestOutage_AStandbyWhoseWatchesHaveDiedServesNoStaleList(t *testing.T) {
	tier.Full(t, "it waits for an outage and a takeover")
	t.Parallel()
	x := newOutage(t, 59, 2)
	eventually.True(t, "the standby has read its objects", func() bool { return page(x.standby.probes, "/readyz") == "ok" })

	x.link.set(apiIsSilent)
	eventually.True(t, "the standby notices the outage", func() bool { return x.standby.hasLogged("the election Lease cannot be read") })

	x.link.set(apiWorks)
	x.add("late", x.localProxy())
	x.leader.kill(t)

	var list string
	eventually.Within(2*time.Minute).True(t, "the standby serves", func() bool {
		response, text := x.standby.request(http.MethodGet, "/v1/proxies", http.Header{"Authorization": {"Bearer " + testToken}}, "")
		list = text
		return response.StatusCode == http.StatusOK
	})
	if !strings.Contains(list, `"late"`) {
		t.Errorf("the first list of the new leader lacks the Proxy late: %s", list)
	}
}

func TestOutage_AnOperatorWaitsForItsAPIServerAndSaysWhy(t *testing.T) {
	t.Parallel()
	w, link := newWorld(t), newAPILink(t)
	link.set(apiRefuses)

	for flag, want := range map[string]string{"--token-file=/nonexistent": "--token-file", "--health-workers=0": "--health-workers"} {
		if p := w.startWith(link.env, flag); p.wait(t) == nil || !strings.Contains(p.log.String(), want) {
			t.Errorf("with %s, it has ended with %s", flag, p.log)
		}
	}

	stopped, p := w.startWith(link.env), w.startWith(link.env)
	for _, waiting := range []*operatorProcess{stopped, p} {
		eventually.True(t, "it says why it waits", func() bool { return waiting.hasLogged("waiting for the API server") })
	}
	fatal(t, stopped.stop(t))

	live, ready := page(p.probes, "/healthz"), page(p.probes, "/readyz")
	if live != "ok" || !strings.Contains(ready, "waiting for the API server") || !strings.Contains(p.log.String(), "connection refused") {
		t.Errorf("/healthz says %q, and /readyz says %q", live, ready)
	}

	link.set(apiWorks)
	p.eventually(t, "/v1/proxies", http.StatusOK)
	eventually.True(t, "it is ready", func() bool { return page(p.probes, "/readyz") == "ok" })
}

func TestOutage_RefusedCredentialsEndTheStart(t *testing.T) {
	t.Parallel()
	for _, status := range []int{http.StatusUnauthorized, http.StatusForbidden} {
		refusing := serve(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) })
		p := startOperatorWith(t, []string{"KUBECONFIG=" + kubeconfigOf(t, refusing, "")}, noProviders)
		if p.wait(t) == nil || !strings.Contains(p.log.String(), "kube-system") {
			t.Errorf("with the status %d, it has ended with %s", status, p.log)
		}
	}
}
