package sites

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
)

// timerCounter counts the timers that were started.
type timerCounter struct {
	clock.RealClock
	started chan struct{}
}

func (c timerCounter) After(d time.Duration) <-chan time.Time {
	c.started <- struct{}{}
	return c.RealClock.After(d)
}

func TestSampler_ReportsOnlyLargeChangesAndHasNoTimerWhileIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timers := timerCounter{started: make(chan struct{}, 1000)}
		s := &sampler{pace: &pace.Scheduler{}, sites: &site.Holder{}, clock: timers}
		s.sites.Set(site.NewIndex([]*site.Spec{{Namespace: "ns", Name: "rest", Hosts: []string{site.AnyHost}}}))
		paced, changed := NewSignal(), NewSignal()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()

		go s.run(ctx, paced, changed)
		// crawl has about so many requests wait at each of two hosts for ten minutes, and returns
		// how often the status changes.
		crawl := func(waiting int) (changes int) {
			for second := range 600 {
				for _, host := range []string{"a.example", "b.example"} {
					if waiting > 0 {
						lines := []gatewayapi.Line{{Principal: "p", Waiting: waiting + second%7}}
						s.pace.Grant(pace.Caller{},
							&gatewayapi.SiteDemand{Namespace: "ns", Site: host, Host: host, Lines: lines},
							timers.Now())
						paced.Notify()
					}
				}

				<-time.After(time.Second)
				synctest.Wait()
				select {
				case <-changed:
					changes++
				default:
				}
			}
			return changes
		}

		for _, waiting := range []int{20, 100} {
			changes := crawl(waiting)
			if got := s.latest()[types.NamespacedName{Namespace: "ns", Name: "rest"}].Waiting; changes != 1 ||
				got < 2*waiting || got > 2*(waiting+6) {
				t.Errorf("with %d waiting at each host, the status changed %d times and shows %d",
					waiting, changes, got)
			}
		}

		if changes := crawl(0); changes > 2 || len(s.latest()) > 0 {
			t.Errorf("after the crawl, the status changed %d times and shows %v", changes, s.latest())
		}

		before := len(timers.started)
		if changes := crawl(0); changes > 0 || len(timers.started) > before {
			t.Errorf("while idle, the status changed %d times and %d timers were started",
				changes, len(timers.started)-before)
		}
	})
}
