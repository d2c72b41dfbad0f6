package gateway_test

import (
	"context"
	"fmt"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// twoHosts is a crawl of shop.test and other.test through a list that has reached both. Only shop.test
// keeps its connections open. A request that used up its wait would outlast the test.
type twoHosts struct {
	*web
	entries []*vendor
	gateway inspector
	crawler *crawler
}

func newTwoHosts(t *testing.T, entries int) *twoHosts {
	h := &twoHosts{web: newWeb(t, func(rw http.ResponseWriter, v visit) {
		if v.Host != "shop.test" {
			rw.Header().Set("Connection", "close")
		}
		if v.URL.Path == "/endless" {
			rw.Header().Set("Content-Type", "text/event-stream")
			http.NewResponseController(rw).Flush()
			<-v.Context().Done()
		}
	})}

	for n := range entries {
		h.entries = append(h.entries, h.addVendor(sticky(), func(p *fleet.Proxy) {
			p.UID = fmt.Sprint("entry-", n)
			p.Key, p.Source, p.Rotating = key(p.UID), "list", nil
			p.Probe = v1alpha1.Probe{
				URL: "http://probe.test/", Interval: time.Hour, Timeout: eventually.DefaultLimit,
				SuccessThreshold: 1, FailureThreshold: 3,
			}
		}))
	}

	h.gateway = h.startInspector()
	h.crawler = h.gateway.crawler(",wait=170")
	h.want("the first page of shop.test", h.crawler.get("/").Status, "200 OK")
	h.want("the first page of other.test", h.crawler.get("https://other.test/").Status, "200 OK")
	return h
}

// startProbes starts the operator's health checks, and waits for the first probes.
func (h *twoHosts) startProbes() {
	probes, err := health.New(health.Options{Store: h.fleet, Prober: health.NewProber(health.ProberOptions{})})
	h.must(err)
	h.background(func(ctx context.Context) { probes.Start(ctx) })
	h.health.Store(probes)

	for n := range h.entries {
		entry := key(fmt.Sprint("entry-", n))
		eventually.True(h, "the first probe passes", func() bool { return probes.Confirm(entry, time.Hour) })
	}
}

// refuse makes every entry respond with 403 to a new connection for the hosts that isRefused selects.
func (h *twoHosts) refuse(isRefused func(host string) bool) {
	for _, entry := range h.entries {
		entry.refuse(func(_, host string) string { return map[bool]string{true: "403 Forbidden"}[isRefused(host)] })
	}
}

func isOtherHost(host string) bool { return host == "other.test" }

func isNoHost(string) bool { return false }

// getInBackground returns a channel that receives the status of the response.
func (h *twoHosts) getInBackground(address string) <-chan string {
	status := make(chan string, 1)
	h.background(func(context.Context) { status <- h.crawler.get(address).Status })
	return status
}

func TestRefusedHost_DoesNotHoldUpAnotherHostOnceAProbePasses(t *testing.T) {
	h := newTwoHosts(t, 3)
	h.startProbes()
	var refusals atomic.Int32
	h.refuse(func(host string) bool { return isOtherHost(host) && refusals.Add(1) > 0 })

	// The first pages occupy every connection of the client, so that only a probe can open a tunnel.
	statuses := h.crawler.crawl(8, func(n int) string { return "https://other.test" + numbered(n) })
	h.want("the first responses", fmt.Sprint(statuses), "map[502:8]")

	refusals.Store(0)
	statuses = h.crawler.crawl(256, func(n int) string {
		if n%16 == 0 {
			return "https://other.test" + numbered(n)
		}
		return numbered(n)
	})
	h.want("the later responses", fmt.Sprint(statuses), "map[200:240 502:16]")

	// A page's first proxy gets five connections, in case it is only full. The other two get one each.
	if n := refusals.Load(); n > 16*7 {
		t.Errorf("16 refused pages have cost %d connections, want at most 7 each", n)
	}
}

func TestRefusedHost_StopsWaitingOnceAnotherHostGetsANewTunnel(t *testing.T) {
	h := newTwoHosts(t, 1)
	h.refuse(isOtherHost)
	status := h.getInBackground("https://other.test/refused")

	eventually.True(h, "the request ends", func() bool {
		h.crawler.get("https://third.test/")
		return len(status) > 0
	})
	h.want("the refused page", <-status, "502 upstream_refused")

	h.refuse(isNoHost)
	h.want("a page after the refusals", h.crawler.get("https://other.test/later").Status, "200 OK")
}

func TestRefusedHost_IsAwaitedWhileOnlyReusedConnectionsWork(t *testing.T) {
	h := newTwoHosts(t, 1)
	h.startProbes()

	// An open HTTP/2 stream keeps the gateway from closing the connection to make room at the proxy.
	browser := h.gateway.crawler(",mirror")
	stream, err := browser.Get("https://shop.test/endless")
	h.must(err)
	defer stream.Body.Close()

	var refusedProbes, refusalsSinceProbe atomic.Int32
	h.refuse(func(host string) bool {
		if host == "probe.test" {
			refusedProbes.Add(1)
		} else if refusedProbes.Load() > 0 {
			refusalsSinceProbe.Add(1)
		}
		return true
	})
	status := h.getInBackground("https://other.test/awaited")

	eventually.True(h, "the request is refused again after a probe", func() bool {
		h.want("a page over the open connection", browser.get("/open").Status, "200 OK")
		return refusalsSinceProbe.Load() > 0 || len(status) > 0
	})

	h.refuse(isNoHost)
	h.want("the awaited page", <-status, "200 OK")
}

func TestRefusedHost_IsFoundAlthoughAnotherPrincipalHasHundreds(t *testing.T) {
	const hosts = 300
	h := newTwoHosts(t, 1)
	ofHost := func(n int) string { return fmt.Sprintf("https://host%d.test/", n) }

	ofTeam := *h.gateway.replica
	ofTeam.rig = &rig{T: t}
	_, ofTeam.access = h.login(teamToken)
	team := inspector{&ofTeam, h.web}.crawler(withoutLateTries)
	h.want("the team's first pages", fmt.Sprint(team.crawl(hosts, ofHost)), "map[200:300]")

	h.refuse(func(host string) bool { return host != "third.test" })
	h.want("the team's refused pages", fmt.Sprint(team.crawl(hosts, ofHost)), "map[502:300]")

	status := h.getInBackground("https://other.test/refused")
	eventually.True(h, "the request stops waiting", func() bool {
		h.want("a page of the healthy site", h.crawler.get("https://third.test/").Status, "200 OK")
		return len(status) > 0
	})
	h.want("the refused page", <-status, "502 upstream_refused")
}
