package exits_test

import (
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

func TestManyWaitingRequests(t *testing.T) {
	const requests = 300

	// All requests wait while 100 proxies are paused for so long. They arrive a millisecond apart.
	waiting := func(name string, pause time.Duration, events func(_ *gateway, _ []*request, served, refused *atomic.Int32)) {
		story(t, name, func(g *gateway) {
			for _, proxy := range g.setLongList(100) {
				g.pauses(proxy, pause)
			}
			var all []*request
			var served, refused atomic.Int32
			for range requests {
				r := g.page()
				all = append(all, r)
				g.running.Go(func() {
					if r.acquire(); r.try == nil {
						refused.Add(1)
						return
					}

					r.try.Received()
					r.try.Report(&exits.Outcome{
						Kind: exits.Inspected, FromSite: true, Summary: new(page),
					})
					r.try.End(exits.Conclusion{})
					served.Add(1)
				})
				g.pass(time.Millisecond)
			}

			g.pass(time.Second - requests*time.Millisecond)
			expect(g, "the requests that have not waited", served.Load()+refused.Load(), 0)
			events(g, all, &served, &refused)
		})
	}
	waiting("all go when the pause ends", 5*time.Second, func(g *gateway, _ []*request, served, _ *atomic.Int32) {
		g.pass(4*time.Second + timing.Recheck)
		expect(g, "the served requests", served.Load(), requests)
	})
	waiting("all go at once through a new proxy", time.Minute, func(g *gateway, _ []*request, served, _ *atomic.Int32) {
		g.set("new", ownGroup)
		g.pass(0)
		expect(g, "the served requests", served.Load(), requests)
	})
	waiting("each end at their own deadline", time.Minute, func(g *gateway, _ []*request, _, refused *atomic.Int32) {
		g.pass(wait - time.Second + 199*time.Millisecond)
		expect(g, "the refused requests", refused.Load(), 200)
	})
	waiting("end when their clients leave", time.Minute, func(g *gateway, all []*request, _, refused *atomic.Int32) {
		for _, r := range all[200:] {
			r.left.Store(true)
		}
		g.pass(timing.Recheck)
		expect(g, "the refused requests", refused.Load(), 100)
	})
	waiting("still go after the first have left", 5*time.Second, func(g *gateway, all []*request, served, _ *atomic.Int32) {
		for _, r := range all[:200] {
			r.left.Store(true)
		}
		g.pass(4*time.Second + timing.Recheck)
		expect(g, "the served requests", served.Load(), 100)
	})
	waiting("end when the crawler stops", time.Minute, func(g *gateway, _ []*request, _, refused *atomic.Int32) {
		g.pass(time.Second)
		g.clientStopping.Store(true)
		g.pass(timing.Recheck)
		expect(g, "the refused requests", refused.Load(), requests)
	})
}
