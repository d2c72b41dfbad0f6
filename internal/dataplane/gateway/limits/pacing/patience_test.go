package pacing_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
)

// The slow site gives so many turns in a run.
const (
	slowRate, pageTime = 3, time.Second
	runTime            = 2 * time.Minute
	turnsInRun         = slowRate * int(runTime/time.Second)
)

type crawler struct {
	principal   string
	connections int
	timeout     time.Duration

	mu sync.Mutex
	// served has when each request that got its page was sent, in the order of the pages.
	served   []time.Time
	timeouts int
}

func withQueue(t *testing.T, test func(t *testing.T, q *pacing.Queue)) {
	synctest.Test(t, func(t *testing.T) {
		q := pacing.New(pacing.Options{
			Sites: &site.Holder{}, Shared: func() bool { return true }, Clock: clock.RealClock{},
		})
		go q.Run(t.Context())
		test(t, q)
	})
}

func slowRequest(principal string) *pacing.Request {
	r := &pacing.Request{
		Host: "shop.test", Principal: principal, Rate: site.Rate{Count: slowRate, Seconds: 1},
		Received: time.Now(), Arrived: time.Now(), Deadline: time.Now().Add(time.Hour),
		Offer: func(int) ([]pacing.Exit, bool) { return []pacing.Exit{{ID: "exit"}}, false },
	}
	r.Line.Selector = principal
	return r
}

func (c *crawler) fetch(ctx context.Context, q *pacing.Queue) {
	r := slowRequest(c.principal)
	left := func() bool { return time.Since(r.Received) >= c.timeout }
	if turn := q.Await(ctx, r, left); turn.Result == pacing.Granted {
		<-time.After(pageTime)
		q.Finish(turn.Receipt, left())
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	if left() {
		c.timeouts++
	} else if ctx.Err() == nil {
		c.served = append(c.served, r.Received)
	}
}

func runCrawlers(t *testing.T, q *pacing.Queue, crawlers ...*crawler) {
	ctx, cancel := context.WithTimeout(t.Context(), runTime)
	defer cancel()

	var running sync.WaitGroup
	for _, c := range crawlers {
		for range c.connections {
			<-time.After(7 * time.Millisecond)
			running.Go(func() {
				for ctx.Err() == nil {
					c.fetch(ctx, q)
				}
			})
		}
	}
	running.Wait()
}

func findingsOf(q *pacing.Queue) []gatewayapi.Finding {
	var r gatewayapi.Report
	q.AddFindings(&r)
	return r.Findings
}

func TestPatientClientsKeepTheirShare(t *testing.T) {
	for name, c := range map[string]struct {
		principal string
		timeout   time.Duration
		turns     int
	}{
		"another principal has half":             {"other", time.Hour, turnsInRun / 2},
		"the same principal has its connections": {"own", time.Hour, turnsInRun / 5},
		"so does one with a longer timeout":      {"own", 15 * time.Second, turnsInRun / 5},
	} {
		withQueue(t, func(t *testing.T, q *pacing.Queue) {
			hasty := &crawler{principal: "own", connections: 64, timeout: 10 * time.Second}
			patient := &crawler{principal: c.principal, connections: 16, timeout: c.timeout}
			runCrawlers(t, q, hasty, patient)
			if len(patient.served) < c.turns*9/10 || len(patient.served)+len(hasty.served) < turnsInRun*9/10 {
				t.Errorf("%s: the patient crawler has %d pages, and the other has %d",
					name, len(patient.served), len(hasty.served))
			}
			if c.principal != hasty.principal && !slices.IsSortedFunc(patient.served, time.Time.Compare) {
				t.Errorf("%s: the patient crawler was served out of order", name)
			}
		})
	}
}

func TestTheAdviceEndsTheTimeouts(t *testing.T) {
	for name, follow := range map[string]func(*crawler, gatewayapi.Finding){
		"a longer timeout":  func(c *crawler, f gatewayapi.Finding) { c.timeout = f.EnoughTimeout.Duration() },
		"fewer connections": func(c *crawler, f gatewayapi.Finding) { c.connections = f.EnoughConnections },
	} {
		withQueue(t, func(t *testing.T, q *pacing.Queue) {
			runCrawlers(t, q, &crawler{connections: 64, timeout: 10 * time.Second})
			found := findingsOf(q)
			if len(found) != 1 || found[0].Timeout != 10_000 || found[0].EnoughTimeout > 45_000 {
				t.Fatalf("the findings are %+v", found)
			}

			advised := &crawler{connections: 64, timeout: 10 * time.Second}
			follow(advised, found[0])
			runCrawlers(t, q, advised)
			if advised.timeouts > 0 || len(advised.served) < turnsInRun*9/10 {
				t.Errorf("%s: %d pages and %d timeouts after %+v", name, len(advised.served), advised.timeouts, found)
			}
			if found := findingsOf(q); len(found) > 0 {
				t.Errorf("%s: the findings are still %+v", name, found)
			}
		})
	}
}

func TestAStoppedCrawlerGetsNoTurnAndNoFinding(t *testing.T) {
	for stopAfter := 5 * time.Second; stopAfter < 6*time.Second; stopAfter += 70 * time.Millisecond {
		withQueue(t, func(t *testing.T, q *pacing.Queue) {
			stop := time.Now().Add(stopAfter)
			var running sync.WaitGroup
			for range 64 {
				running.Go(func() {
					turn := q.Await(t.Context(), slowRequest(""), func() bool { return time.Now().After(stop) })
					if turn.Result == pacing.Granted && time.Since(stop) > pace.Far {
						t.Errorf("a turn came %v after its client had left", time.Since(stop))
					}
				})
			}

			running.Wait()
			if found := findingsOf(q); len(found) > 0 {
				t.Errorf("the findings are %+v", found)
			}
		})
	}
}

func TestDeparturesFromManySitesDisplaceOnlyThoseOfTheirPrincipal(t *testing.T) {
	withQueue(t, func(t *testing.T, q *pacing.Queue) {
		runCrawlers(t, q, &crawler{principal: "broad", connections: 32, timeout: 5 * time.Second}, &crawler{
			principal: "other", connections: 32, timeout: 5 * time.Second,
		})
		ended, cancel := context.WithCancel(t.Context())
		cancel()

		for n := range 5000 {
			r := slowRequest("broad")
			r.Site = blocks.Key{Site: fmt.Sprint(n)}
			r.Received = r.Received.Add(-time.Minute)
			q.Await(ended, r, func() bool { return true })
		}

		if found := findingsOf(q); len(found) != 1 || found[0].Principal != "other" {
			t.Errorf("the findings are %+v", found)
		}
	})
}
