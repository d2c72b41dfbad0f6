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
)

func TestUpgrade_OnAHost(t *testing.T) {
	tier.Full(t, "builds the release, and waits for renewals and an orphan sweep")
	eachRelease(t, upgradeOnAHost)
}

func upgradeOnAHost(t *testing.T, release string) {
	h := newHost(t, release)
	h.sh.in(h.dir).run("kubectl apply -k config/crd && kubectl wait --for=condition=Established crd --all --timeout=2m")
	stop := h.startOperator("old.log")

	site := startSite(t, "127.0.0.1")
	local := fmt.Sprintf("provider: host, port: %d", h.port)
	vm := fmt.Sprintf("provider: cloud, port: %d, placement: {zone: us-central1-a, machineType: e2-micro, image: projects/debian-cloud/global/images/family/debian-12}", h.port)
	external := fmt.Sprintf("mode: External, endpoint: {port: %d, host: ", h.port)
	proxies := createProxies(h.sh, site, map[string]string{
		"local":         local + ", maxConcurrentLeases: 20",
		"local-auth":    local + withLogin,
		"vm":            vm,
		"vm-auth":       vm + withLogin + ", cloudInit: {secretRef: {name: squid}}",
		"external":      external + h.forwardProxy("127.0.142.3", false) + "}",
		"external-auth": external + h.forwardProxy("127.0.142.4", true) + "}" + withLogin,
	})
	awaitProviders(h.sh, "host", "cloud")

	crawler := startTraffic(t, filepath.Join(h.dir, "crawler"), "http://"+h.api, crawlerToken, site, proxies)
	const kinds = "proxies,providerhealths,secrets"
	objects, pids, state, changes := read(h.sh, kinds), h.proxyPIDs(), h.stateFiles(), h.cloudChanges()
	if len(pids) != 2 || changes["instances.insert"] != 2 {
		t.Fatalf("the release runs the processes %v and has made the calls %v, want two instances of each provider", pids, changes)
	}

	h.sh.run(`kubectl apply -k config/crd && kubectl wait --for=condition=Established crd --all --timeout=2m
		mv "$1"/new/* "$1"/bin/`, h.dir)
	stop()
	crawler.await(crawler.now(), holders, "fetch") // while no operator runs
	h.startOperator("new.log")

	reconcileAll(h.sh)
	metrics{url: "http://" + h.metrics + "/metrics"}.leavesInstancesAlone(t, map[string]int{"host": 2, "cloud": 2})
	objects.keptIn(t, read(h.sh, kinds))
	if before, after := installationID(t, h.log("old.log")), installationID(t, h.log("new.log")); before != after {
		t.Errorf("the installation ID was %s and is now %s", before, after)
	}

	crawler.finish()
	if after := h.proxyPIDs(); !slices.Equal(pids, after) {
		t.Errorf("the local proxies had the process IDs %v and now have %v", pids, after)
	}
	if after := h.stateFiles(); state != after {
		t.Errorf("the state files were\n%s\nand are now\n%s", state, after)
	}
	if after := h.cloudChanges(); !maps.Equal(changes, after) {
		t.Errorf("the calls that change the cloud were %v and are now %v", changes, after)
	}
	if t.Failed() {
		return
	}

	// The new operator can also change and delete what the old one created.
	h.sh.run(`kubectl delete proxy vm vm-auth --timeout=2m; kubectl patch secret login -p '{"stringData":{"password":"second-password"}}'`)
	address := h.sh.run("kubectl get proxy local-auth -o jsonpath={.status.ip}:{.status.port}")
	eventually.True(t, "the old egress-proxy accepts the new password", func() bool {
		proxy := &url.URL{Scheme: "http", Host: address, User: url.UserPassword("crawler", "second-password")}
		res, err := (&http.Client{Transport: &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}, Timeout: eventually.DefaultLimit}).Get(site)
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK
	})

	if after := h.proxyPIDs(); !slices.Equal(pids, after) {
		t.Errorf("a new password changed the process IDs from %v to %v", pids, after)
	}

	h.sh.run("kubectl delete proxies --all --timeout=2m")
	if pids, left := h.proxyPIDs(), h.cloud.Leftovers(); len(pids)+len(left) > 0 {
		t.Errorf("deleting the Proxies left the processes %v and the cloud resources %v", pids, left)
	}
}
