package operator

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/timing"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// linkedCrawl is a crawl whose leader reaches the API server through a link that can fail.
type linkedCrawl struct {
	*crawl
	link *apiLink
}

func newLinkedCrawl(t *testing.T, subnet int) *linkedCrawl {
	x := &linkedCrawl{crawl: &crawl{world: newWorld(t)}, link: newAPILink(t)}
	x.providers, x.env = providersOf(x.local(subnet, 8)), x.link.env
	leader := x.startReplica()
	leader.eventually(t, "/v1/proxies", http.StatusOK)
	x.use(leader)
	return x
}

func (x *linkedCrawl) startReplica() *operatorProcess {
	return x.startOperator("--leader-elect", "--leader-election-namespace", x.ns, shortElection)
}

// interrupt makes the API server unavailable until the leader is cut off. When the API server
// returns, it cannot list the given resources.
func (x *linkedCrawl) interrupt(unlistable ...string) {
	x.link.set(apiRefuses)
	eventually.True(x.T, "the leader is cut off", x.operator.isCutOff)
	x.link.breakLists(unlistable...)
	x.link.set(apiWorks)
}

// awaitUnreadable waits until the status, the metric and the log say that only this kind cannot be
// read.
func (x *linkedCrawl) awaitUnreadable(kind, reason string) (found api.UnreadableKind) {
	x.Helper()
	eventually.Succeeds(x.T, "the status names the kind and the reason", func() error {
		kinds, err := x.api.UnreadableKinds(x.Context())
		if err != nil || len(kinds) != 1 || kinds[0].Kind != kind || !strings.Contains(kinds[0].Error, reason) {
			return fmt.Errorf("it has %+v and %w", kinds, err)
		}
		found = kinds[0]
		return nil
	})
	if !x.operator.cannotRead(kind) {
		x.Errorf("the metric does not say that %s cannot be read", kind)
	}
	eventually.True(x.T, "the log has the reason", func() bool { return x.operator.logsUnreadable(kind, reason) })
	return found
}

func (p *operatorProcess) cannotRead(kind string) bool {
	since := sample(scrape(p.metrics), `proxy_operator_objects_unreadable_since_timestamp_seconds{kind="`+kind+`"}`)
	return since != "" && since != "0"
}

func (p *operatorProcess) logsUnreadable(kind, reason string) bool {
	return slices.ContainsFunc(strings.Split(p.log.String(), "\n"), func(line string) bool {
		return strings.Contains(line, "cannot be read from the API server") && strings.Contains(line, `"kind":"`+kind+`"`) && strings.Contains(line, reason)
	})
}

func (p *operatorProcess) managesInstances() bool {
	return sample(scrape(p.metrics), "proxy_operator_leader") == "1"
}

func TestOutage_UnreadableSecretsStopOnlyWhatDependsOnThem(t *testing.T) {
	tier.Full(t, "it waits for an outage and for two polls")
	t.Parallel()
	x := newLinkedCrawl(t, 42)
	secret := x.credentials("crawler", "first")
	fatal(t, x.c.Create(t.Context(), secret))
	pool := x.createPool(`{replicas: 1, template: {spec: {auth: {secretRef: {name: auth}}}}}`)
	x.add("deleted", x.localProxy(), authenticated)
	x.add("drifted", x.localProxy(), authenticated)
	x.add("plain", x.localProxy())
	x.allReady()

	x.interrupt("secrets")
	ended := time.Now()
	x.remove("deleted")
	fatal(t, x.c.Patch(t.Context(), pool, mergePatch(`{"spec":{"replicas":2}}`)))
	fatal(t, x.c.Patch(t.Context(), secret, mergePatch(`{"stringData":{"password":"second"}}`)))
	x.annotate("drifted", v1alpha1.AnnotationReplace, "1")
	x.annotate("plain", v1alpha1.AnnotationReplace, "1")

	eventually.True(t, "the deletion is carried out", func() bool { return x.gone("deleted") })
	x.awaitPool(pool, "has grown", func(members []v1alpha1.Proxy) bool { return len(members) == 2 })
	timing.AtMost(t, "management_with_unreadable_secrets", time.Since(ended), 90*time.Second)
	eventually.True(t, "a Proxy without Secrets is replaced", func() bool { return x.get("plain").Status.Instance.Attempt == 2 })
	x.awaitUnreadable("Secret", undecryptable)

	drifted := x.get("drifted")
	if said := x.provisioned("drifted"); drifted.Status.Instance.Attempt != 1 || !strings.Contains(said, "cannot read Secrets") || !x.operator.managesInstances() {
		t.Errorf("the drifted Proxy is at its attempt %d, and says %q", drifted.Status.Instance.Attempt, said)
	}

	x.link.breakLists()
	eventually.True(t, "the drifted Proxy is replaced", func() bool { return x.get("drifted").Status.Instance.Attempt == 2 && x.ready("drifted") })
	if kinds, err := x.api.UnreadableKinds(t.Context()); len(kinds) > 0 || err != nil || x.operator.cannotRead("Secret") {
		t.Errorf("in the end, the status has %+v and %v", kinds, err)
	}
}

func TestOutage_UnreadableProxiesOrPoolsStopEveryChangeAndShow(t *testing.T) {
	tier.Full(t, "it waits for an outage")
	t.Parallel()
	for i, c := range []struct{ kind, resource string }{{"Proxy", "proxies"}, {"ProxyPool", "proxypools"}} {
		t.Run(c.kind, func(t *testing.T) {
			t.Parallel()
			x := newLinkedCrawl(t, 43+i)
			x.add("deleted", x.localProxy())
			x.allReady()

			x.interrupt(c.resource)
			x.remove("deleted")
			found := x.awaitUnreadable(c.kind, undecryptable)
			if !strings.Contains(found.Effect, "no instance") || x.operator.managesInstances() || !x.operator.leads() || len(x.processes()) != 1 {
				t.Errorf("the effect is %q, there are %d instances, and it manages them: %t", found.Effect, len(x.processes()), x.operator.managesInstances())
			}

			x.link.breakLists()
			eventually.True(t, "the deletion is carried out", func() bool { return x.gone("deleted") && x.operator.managesInstances() })
		})
	}
}

// The standby has never led, so it must have read every Secret that a leader needs beforehand.
func TestOutage_WithUnreadableSecretsOnlyAReplicaThatHasReadThemTakesOver(t *testing.T) {
	tier.Full(t, "it waits for an outage and a takeover")
	t.Parallel()
	x := newLinkedCrawl(t, 45)
	x.add("deleted", x.localProxy())
	x.allReady()
	standby := x.startReplica()
	eventually.True(t, "the standby has read its objects", func() bool { return page(standby.probes, "/readyz") == "ok" })

	x.interrupt("secrets")
	late := x.startReplica()
	eventually.True(t, "the new replica says why it waits", func() bool { return late.logsUnreadable("Secret", undecryptable) && late.cannotRead("Secret") })
	if ready := page(late.probes, "/readyz"); !strings.Contains(ready, "Secrets have not been read") {
		t.Errorf("/readyz says %q", ready)
	}

	if _, text := late.request(http.MethodGet, "/v1/status", http.Header{"Authorization": {"Bearer " + testToken}}, ""); !strings.Contains(text, "cannot read Secret") {
		t.Errorf("/v1/status says %q", text)
	}

	fatal(t, x.operator.stop(t))
	x.remove("deleted")
	eventually.True(t, "the standby carries out a deletion", func() bool { return x.gone("deleted") && standby.managesInstances() })
	fatal(t, late.stop(t))
}

func TestOutage_AnOperatorThatHasNeverReadTheProxiesSaysWhyAndCanBeStopped(t *testing.T) {
	tier.Full(t, "it waits for the report")
	t.Parallel()
	link := newAPILink(t)
	link.breakLists("proxies")
	p := newWorld(t).startWith(link.env)
	eventually.True(t, "it says why it waits", func() bool { return p.logsUnreadable("Proxy", undecryptable) && p.cannotRead("Proxy") })
	fatal(t, p.stop(t))
}

func TestOutage_AnAPIServerThatBrieflyDeniesEverythingMakesNoKindIgnored(t *testing.T) {
	tier.Full(t, "it waits for the informers to try again")
	t.Parallel()
	x := newLinkedCrawl(t, 46)
	pool := x.createPool(`replicas: 0`)

	x.link.set(apiRefuses)
	x.link.set(apiDeniesEverything)
	eventually.True(t, "the refusals have outlasted the watches' own retries", func() bool {
		return min(x.link.denials("proxypools"), x.link.denials("sites"), x.link.denials("budgets")) >= 12
	})
	x.link.set(apiWorks)

	fatal(t, x.c.Patch(t.Context(), pool, mergePatch(`{"spec":{"replicas":1}}`)))
	x.awaitPool(pool, "has grown", func(members []v1alpha1.Proxy) bool { return len(members) == 1 })
	if strings.Contains(x.operator.log.String(), "are ignored") {
		t.Error("the log says that a kind is ignored")
	}
}

func TestOutage_ARestoredAPIServerIsReadAgain(t *testing.T) {
	tier.Full(t, "it waits for a new list")
	t.Parallel()
	x := newLinkedCrawl(t, 47)
	x.add("kept", x.localProxy())
	x.allReady()

	// The watches miss a change without an error, as they do when they resume at a future version.
	x.link.muteWatches()
	x.add("missed", x.localProxy())
	eventually.Succeeds(t, "the Lease is set back", func() error {
		lease := x.electionLease()
		lease.Spec.RenewTime.Time = lease.Spec.RenewTime.Add(-time.Hour)
		return x.c.Update(t.Context(), lease)
	})
	eventually.True(t, "the missed Proxy is managed", func() bool { return x.ready("missed") })
}
