package gateway_test

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

// blockGroup makes the site refuse the only two members of the pool, which have never worked.
func blockGroup(t *testing.T) (w *web, g inspector, clock *clocktesting.FakeClock, blocking *atomic.Bool) {
	blocking = new(atomic.Bool)
	blocking.Store(true)
	w = newWeb(t, func(w http.ResponseWriter, v visit) {
		if blocking.Load() && v.exit != "vendor" {
			w.WriteHeader(http.StatusForbidden)
		}
	})
	w.addExits("a", "b")
	w.setSite(site.Spec{ControlPath: "/control"})

	g, clock = w.startStoppedInspector()
	w.want("the first request", g.crawler(",wait=0").get("/").String(), "403 2 banned")
	w.want("blocked groups", fmt.Sprint(g.Stats().BlockedGroups), "1")
	return w, g, clock, blocking
}

func TestBlockedGroup_RequestsWaitForTheTrialOrAreSentOnce(t *testing.T) {
	w, g, clock, blocking := blockGroup(t)
	controls := w.count("/control")
	w.want("a request that cannot wait", g.crawler(",wait=59").get("/impatient").String(), "403 1 banned")
	w.want("its requests, and further controls", fmt.Sprint(w.count("/impatient"), w.count("/control")-controls), "1 0")

	var crawl sync.WaitGroup
	crawl.Go(func() { w.want("statuses", fmt.Sprint(g.crawler("").crawl(16, numbered)), "map[200:16]") })
	eventually.True(t, "the requests wait", func() bool { return clock.Waiters() >= 8 })
	blocking.Store(false)
	clock.Step(time.Minute)
	crawl.Wait()
	w.want("in cooldown", w.cooling(), "")
}

func TestBlockedGroup_OnlyAFewRequestsAreSent(t *testing.T) {
	w, g, _, blocking := blockGroup(t)
	c := g.crawler(",wait=0")
	var statuses []string
	for range 4 {
		statuses = append(statuses, c.get("/page").String())
	}
	w.want("the responses", strings.Join(statuses, ", "), "403 1 banned, 403 1 banned, 403 1 banned, 503 no_match")
	w.want("the requests at the site", fmt.Sprint(w.count("/page")), "3")

	blocking.Store(false)
	w.setSite(site.Spec{ControlPath: "/corrected"})
	eventually.True(t, "a changed Site is tried at once", func() bool {
		return c.get("/page").StatusCode == http.StatusOK
	})
}

func TestBlockedGroup_OnlyATimedTrialBansAndANewMemberIsTriedOnce(t *testing.T) {
	w, g, clock, _ := blockGroup(t)
	clock.Step(time.Minute)
	trial := g.crawler(",wait=0").get("/")
	w.awaitCooling(trial.exit())
	clock.Step(time.Second)
	w.addExit("c")
	eventually.True(t, "the gateway knows the new member", func() bool { return g.Stats().Available == 3 })

	controls := w.count("/control")
	w.want("the next request", g.crawler(",wait=0").get("/").exit(), "c")
	g.crawler(",wait=0").get("/")
	w.want("controls", fmt.Sprint(w.count("/control")-controls), "1")
	w.want("in cooldown", w.cooling(), trial.exit())
}

func TestBlockedGroup_IsSkippedForAnotherGroupUntilAnUnban(t *testing.T) {
	w, g, clock, blocking := blockGroup(t)
	w.want("a tunnel without another group", g.connect("shop.test", "").Status, "200 Connection established")
	w.addExit("vendor", func(p *fleet.Proxy) { p.Pool = "" })
	eventually.True(t, "the gateway knows the vendor", func() bool { return g.Stats().Available == 3 })

	for range 3 {
		w.want("a tunnel", g.connect("shop.test", "").proxy, "vendor")
		w.want("a page", g.crawler("").get("/").String(), "200 1")
	}

	clock.Step(time.Minute)
	w.want("the trial", g.crawler("").get("/").String(), "200 2")
	blocking.Store(false)
	w.want("in cooldown after a trial beside another group", w.cooling(), "")
	w.must(w.client.ClearCooldowns(t.Context(), "ns", "a", "shop.test"))
	eventually.True(t, "the group is used again", func() bool { return g.crawler("").get("/").exit() != "vendor" })
}
