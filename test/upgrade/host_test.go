package upgrade

import (
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const applyCRDs = "kubectl apply -k config/crd; kubectl wait --for=condition=Established crd --all --timeout=2m"

func TestUpgrade_ReplacesNoInstanceAndLosesNoPage(t *testing.T) {
	tier.Full(t, "builds the previous release, and waits for renewals and an orphan sweep")
	h := newHost(t)
	h.sh.In(h.dir).Run(applyCRDs)
	oldOperator := h.startOperator("old-operator.log")

	site := startSite(t, "127.0.0.1")
	local := fmt.Sprintf("provider: host, port: %d", h.port)
	vm := fmt.Sprintf("provider: cloud, port: %d, placement: {zone: us-central1-a, machineType: e2-micro, image: projects/debian-cloud/global/images/family/debian-12}", h.port)
	external := fmt.Sprintf("mode: External, endpoint: {port: %d, host: ", h.port)
	// The tier keeps the crawl off the capped proxy, which a gateway may not use without an operator.
	proxies := createProxies(h.sh, site, map[string]string{
		"local":         local + ", maxConcurrentLeases: 20, tier: 1",
		"local-auth":    local + withLogin,
		"vm":            vm,
		"vm-auth":       vm + withLogin + ", cloudInit: {secretRef: {name: squid}}",
		"external":      external + h.forwardProxy("127.0.142.3", false) + `}, price: {perGB: "4"}`,
		"external-auth": external + h.forwardProxy("127.0.142.4", true) + "}" + withLogin,
	})
	awaitProviders(h.sh, "host", "cloud")

	crawler := startLeasing(t, filepath.Join(h.dir, "crawler"), "http://"+h.api, crawlerToken, site, proxies)
	objects, pids, state, changes := h.sh.Get(kinds), h.proxyPIDs(), h.stateFiles(), h.cloudChanges()
	if len(pids) != 2 || changes["instances.insert"] != 2 {
		t.Fatalf("the release runs the processes %v and has made the calls %v, want two instances of each provider", pids, changes)
	}

	rollOut(h, oldOperator, crawler)

	reconcileAll(h.sh)
	metrics{url: "http://" + h.metrics + "/metrics"}.leavesInstancesAlone(t, map[string]int{"host": 2, "cloud": 2})
	objects.KeptIn(t, h.sh.Get(kinds))
	if got := h.tierOf("external"); got != 0 {
		t.Errorf("the stored Proxy with a price per GB and no tier has moved from tier 0 to tier %d", got)
	}
	if before, after := installationID(t, h.log("old-operator.log")), installationID(t, h.log("new-operator.log")); before != after {
		t.Errorf("the installation ID was %s and is now %s", before, after)
	}

	crawler.finish(0) // The lease store keeps every lease.
	if after := h.proxyPIDs(); !slices.Equal(pids, after) {
		t.Errorf("the local proxies had the process IDs %v and now have %v", pids, after)
	}
	if after := h.stateFiles(); state != after {
		t.Errorf("the state files were\n%s\nand are now\n%s", state, after)
	}
	if after := h.cloudChanges(); !maps.Equal(changes, after) {
		t.Errorf("the calls that change the cloud were %v and are now %v", changes, after)
	}
	if !t.Failed() {
		changeAndDeleteInstances(h, site)
	}
}

// tierOf returns the tier in which the operator uses a proxy.
func (h *host) tierOf(name string) int {
	api, err := client.New(client.Options{BaseURL: "http://" + h.api, Token: crawlerToken})
	must(h.t, err)
	defer api.Close(h.t.Context())

	for p, err := range api.Proxies(h.t.Context(), client.ListOptions{Selector: map[string]string{"name": name}}) {
		must(h.t, err)
		return p.Tier
	}
	h.t.Fatalf("the operator does not list the proxy %s", name)
	return 0
}

// rollOut replaces the operator and the gateway during a crawl. Helm changes both Deployments at
// once, so a new gateway can start beside the old operator, and an old one can outlive it.
func rollOut(h *host, oldOperator *process, crawler *leasing) {
	c := newCrawl(h)
	oldGateway := h.startGateway("old-gateway", c.caFile)
	stopUsingOld := c.use(oldGateway)
	c.awaitPages(oldGateway)
	finishDownload := c.beginDownload(oldGateway)

	h.sh.Run(applyCRDs+`; mv "$1"/new/* "$1"/bin/`, h.dir)
	newGateway := h.startGateway("new-gateway", c.caFile)
	stopUsingNew := c.use(newGateway)
	c.awaitPages(oldGateway)

	oldOperator.terminate()
	oldOperator.awaitEnd()
	c.awaitPages(oldGateway)
	crawler.await("hold/* page")

	h.startOperator("new-operator.log")
	c.awaitPages(newGateway, oldGateway)
	for _, g := range []*gateway{newGateway, oldGateway} {
		c.get(g, ",name=local,wait=30", "/capped") // This needs a lease from the new operator.
	}

	stopUsingOld()
	oldGateway.terminate()
	eventually.True(h.t, "the old gateway draining", func() bool { return oldGateway.ready(h.t.Context()) != nil })
	finishDownload()
	oldGateway.awaitEnd()

	c.awaitPages(newGateway)
	stopUsingNew()
	h.t.Logf("the pages by gateway and parameters are %v", c.pages)
}

// changeAndDeleteInstances checks that the new operator can manage what the old one has created.
func changeAndDeleteInstances(h *host, site string) {
	t, pids := h.t, h.proxyPIDs()
	h.sh.Run(`kubectl delete proxy vm vm-auth --timeout=2m; kubectl patch secret login -p '{"stringData":{"password":"second-password"}}'`)
	address := h.sh.Run("kubectl get proxy local-auth -o jsonpath={.status.ip}:{.status.port}")
	eventually.True(t, "the old egress-proxy accepts the new password", func() bool {
		proxy := &url.URL{Scheme: "http", Host: address, User: url.UserPassword("crawler", "second-password")}
		_, err := fetch(t.Context(), &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}, site, "page")
		return err == nil
	})

	if after := h.proxyPIDs(); !slices.Equal(pids, after) {
		t.Errorf("a new password changed the process IDs from %v to %v", pids, after)
	}

	h.sh.Run("kubectl delete proxies --all --timeout=2m")
	if pids, left := h.proxyPIDs(), h.cloud.Leftovers(); len(pids)+len(left) > 0 {
		t.Errorf("deleting the Proxies left the processes %v and the cloud resources %v", pids, left)
	}
}
