package operator

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

// queuedRequests is how many requests are sent at once to a site that is paced at one per second,
// so that the last ones wait longer than a drain lasts.
const queuedRequests = 90

// podTimes say how Kubernetes stops a gateway.
type podTimes struct{ preStop, drain, grace time.Duration }

// chartTimes reads the times from the kustomize manifest. test/manifests checks that the chart has
// the same ones.
func (s *soak) chartTimes() podTimes {
	manifest, err := os.ReadFile("../../config/components/gateway/deployment.yaml")
	fatal(s.T, err)

	seconds := func(before string) time.Duration {
		found := regexp.MustCompile(before + `(\d+)`).FindSubmatch(manifest)
		if found == nil {
			s.Fatalf("the gateway's Deployment has no %q", before)
		}
		n, err := strconv.Atoi(string(found[1]))
		fatal(s.T, err)
		return time.Duration(n) * time.Second
	}

	return podTimes{preStop: seconds(`\bseconds: `), drain: seconds(`--drain-timeout=`), grace: seconds(`terminationGracePeriodSeconds: `)}
}

// rollGateways queues requests at every gateway, and then replaces each gateway as a Deployment
// would. The old gateways drain in goroutines of the group running.
func (s *soak) rollGateways(running *sync.WaitGroup) {
	s.awaitSite(s.addSite("queued", fmt.Sprintf(`{hosts: [%s], rateLimit: {total: 1/s}}`, s.web.queued.host)), "True InUse []")
	times := s.chartTimes()

	for n := range queuedRequests {
		c := &inspectedClient{soak: s, site: s.web.queued, selector: poolOnly, home: n % len(s.gateways)}
		fatal(s.T, c.connect())
		running.Go(func() { c.fetchQueued(fmt.Sprint("/queued/", n), times) })
	}

	s.note("rolling the gateways")
	for i := range s.gateways {
		old := s.gateways[i].Swap(s.startChartGateway(ports.Address(s.T)))
		running.Go(func() { s.terminate(old, times) })
	}
}

func (s *soak) startChartGateway(address string) *gatewayProcess {
	return s.startGatewayAt(address, "--site-ca-file", s.web.caFile, "--drain-timeout", s.chartTimes().drain.String())
}

// fetchQueued sends one request, and does not repeat it.
func (c *inspectedClient) fetchQueued(path string, times podTimes) {
	c.working.RLock()
	defer c.working.RUnlock()
	defer c.disconnect()

	r := &inspectedRequest{path: path, sent: time.Now()}
	c.send([]*inspectedRequest{r})

	switch signalled, isDraining := c.killedGateways.Load(c.gateway); {
	case r.err != nil:
		c.count("queued_pages_lost", 1)
		c.note("lost %s at the gateway %s: %v", path, c.gateway.address, r.err)
	case isDraining && time.Since(signalled.(time.Time)) > times.drain:
		c.count("queued_pages_after_the_drain", 1)
	}
}

// terminate does what the kubelet does with a Pod that the Service no longer uses.
func (s *soak) terminate(g *gatewayProcess, times podTimes) {
	graceEnds := time.After(times.grace)
	idle(s.Context(), times.preStop)

	s.killedGateways.Store(g, time.Now())
	g.Process.Signal(syscall.SIGTERM)
	select {
	case err := <-g.ended:
		if err != nil {
			s.Errorf("a gateway has ended its drain with %v", err)
		}
	case <-graceEnds:
		g.Process.Kill()
		s.Error("a gateway has not stopped within its grace period")
	}
}

func (s *soak) checkRollout() {
	s.wantSome("queued_pages_after_the_drain")
	s.atMost("queued_pages_lost", s.counts["queued_pages_lost"], 0)
}
