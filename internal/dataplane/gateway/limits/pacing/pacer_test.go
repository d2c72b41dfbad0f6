package pacing_test

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
)

// Each crawl runs in simulated time, at a site that allows perSecond requests. Its fault begins
// after faultAt.
const (
	perSecond          = 20
	faultAt, crawlTime = 10 * time.Second, 40 * time.Second
)

// fault says how a gateway's calls to the operator fail.
type fault struct {
	// Calls fail during lasts, each after timeout.
	lasts, timeout time.Duration
	// endsWatch says that the stream of updates ends too.
	endsWatch bool
}

type crawl struct {
	began    time.Time
	operator pace.Scheduler

	mu sync.Mutex
	// turns counts the turns of all gateways in each second.
	turns [crawlTime / time.Second]int
}

// runCrawl runs one gateway for each fault, and returns the turns in each second from faultAt on.
func runCrawl(t *testing.T, gateways map[string]fault) []int {
	var c crawl
	synctest.Test(t, func(t *testing.T) {
		c.began = time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), crawlTime)
		defer cancel()

		var running sync.WaitGroup
		for name, f := range gateways {
			q := c.newQueue(name, f)
			q.SetReplicas(len(gateways))
			running.Go(func() { q.Run(ctx) })
			for range 8 {
				running.Go(func() { c.takeTurns(ctx, t, q) })
			}
		}
		running.Wait()
	})
	return c.turns[faultAt/time.Second:]
}

func (c *crawl) newQueue(name string, f fault) *pacing.Queue {
	ask := func(_ context.Context, r *gatewayapi.PaceRequest) ([]gatewayapi.SiteTurns, error) {
		if since := time.Since(c.began) - faultAt; since >= 0 && since < f.lasts {
			<-time.After(f.timeout)
			return nil, errors.New("the call failed")
		}
		return []gatewayapi.SiteTurns{c.operator.Grant(pace.Caller{Gateway: name}, &r.Sites[0], time.Now())}, nil
	}
	q := pacing.New(pacing.Options{
		Ask: ask, Sites: &site.Holder{}, Shared: func() bool { return false }, Clock: clock.RealClock{},
	})
	q.SetConnected(true)
	if f.endsWatch {
		time.AfterFunc(faultAt+100*time.Millisecond, func() { q.SetConnected(false) })
	}
	return q
}

func (c *crawl) takeTurns(ctx context.Context, t *testing.T, q *pacing.Queue) {
	for {
		turn := q.Await(ctx, &pacing.Request{
			Host: "shop.test", Rate: site.Rate{Count: perSecond, Seconds: 1},
			Arrived: time.Now(), Deadline: time.Now().Add(10 * time.Second),
			Offer: func(int) ([]pacing.Exit, bool) { return []pacing.Exit{{ID: "exit"}}, false },
		}, func() bool { return false })

		elapsed := time.Since(c.began)
		if elapsed >= crawlTime {
			return
		}
		if turn.Result != pacing.Granted {
			t.Errorf("a request was refused after %s", elapsed)
			return
		}

		c.mu.Lock()
		c.turns[elapsed/time.Second]++
		c.mu.Unlock()
	}
}

func TestTheTotalHoldsWhileTheCallsOfOneGatewayFailBriefly(t *testing.T) {
	for name, f := range map[string]fault{
		"one call times out":     {lasts: time.Second, timeout: time.Second},
		"four calls time out":    {lasts: 4 * time.Second, timeout: time.Second},
		"the calls fail at once": {lasts: 2 * time.Second},
	} {
		turns := runCrawl(t, map[string]fault{"failing": f, "working": {}})
		if slices.Max(turns) > perSecond+1 {
			t.Errorf("%s: the turns in each second are %v", name, turns)
		}
	}
}

func TestGatewaysKeepTheRateIfAllCallsFail(t *testing.T) {
	failing := fault{lasts: crawlTime}
	gone := fault{lasts: crawlTime, endsWatch: true}
	for name, c := range map[string]struct {
		gateways   map[string]fault
		fromSecond int
	}{
		"a single gateway does not wait":                {map[string]fault{"a": failing}, 0},
		"two do not wait for an operator that is gone":  {map[string]fault{"a": gone, "b": gone}, 0},
		"two wait once for an operator that is present": {map[string]fault{"a": failing, "b": failing}, 6},
	} {
		turns := runCrawl(t, c.gateways)
		if slices.Min(turns[c.fromSecond:]) < perSecond-3 || slices.Max(turns) > perSecond+2 {
			t.Errorf("%s: the turns in each second are %v", name, turns)
		}
	}
}

func TestARateThatIsNotReachedCostsLittleTime(t *testing.T) {
	const callTime, pageTime, askGap = time.Millisecond, 100 * time.Millisecond, 5 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		var operator pace.Scheduler
		ask := func(_ context.Context, r *gatewayapi.PaceRequest) ([]gatewayapi.SiteTurns, error) {
			<-time.After(callTime) // further requests arrive meanwhile
			return []gatewayapi.SiteTurns{operator.Grant(pace.Caller{}, &r.Sites[0], time.Now())}, nil
		}
		q := pacing.New(pacing.Options{
			Ask: ask, Sites: &site.Holder{}, Shared: func() bool { return false }, Clock: clock.RealClock{},
		})
		q.SetConnected(true)
		go q.Run(t.Context())

		var clients sync.WaitGroup
		for i := range 30 {
			clients.Go(func() {
				for range 20 {
					<-time.After(pageTime + time.Duration(i)*700*time.Microsecond)
					began := time.Now()
					turn := q.Await(t.Context(), &pacing.Request{
						Host: "shop.test", Rate: site.Rate{Count: 5000, Seconds: 1},
						Arrived: began, Deadline: began.Add(time.Minute),
						Offer: func(int) ([]pacing.Exit, bool) { return []pacing.Exit{{ID: "exit"}}, false },
					}, func() bool { return false })

					// A request can arrive during one call, and the turns of the next are spread by
					// the rate.
					if waited := time.Since(began); turn.Result != pacing.Granted || waited > 2*(askGap+callTime) {
						t.Errorf("a request got the result %d after %s", turn.Result, waited)
						return
					}
				}
			})
		}
		clients.Wait()
	})
}

func TestAPrincipalWithFewClientsGetsItsShareAndALineKeepsItsOrder(t *testing.T) {
	withQueue(t, func(t *testing.T, q *pacing.Queue) {
		stays := func() bool { return false }
		q.Await(t.Context(), slowRequest("large"), stays)

		principals := []string{"large", "large", "small"}
		granted := make(chan int, len(principals))
		for n, principal := range principals {
			go func() {
				if q.Await(t.Context(), slowRequest(principal), stays).Result != pacing.Granted {
					t.Errorf("request %d was refused", n)
				}
				granted <- n
			}()
			synctest.Wait()
		}

		if order := []int{<-granted, <-granted, <-granted}; !slices.Equal(order, []int{2, 0, 1}) {
			t.Errorf("the requests got their turns in the order %v", order)
		}
	})
}
