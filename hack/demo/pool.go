package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	poolSize, pages, pagesPerExit = 5, 600, 30
	crawlLimit                    = 90 * time.Second
)

// shop is a site that bans each address after pagesPerExit requests. Every response contains the caller's address.
type shop struct {
	mu       sync.Mutex
	requests map[string]int
}

func (s *shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	exit, _, _ := net.SplitHostPort(r.RemoteAddr)
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requests[exit]++; s.requests[exit] > pagesPerExit {
		w.WriteHeader(http.StatusForbidden)
	}
	fmt.Fprint(w, exit)
}

// crawlWithPool crawls the shop through the gateway and a pool that replaces every banned exit.
func (d *demo) crawlWithPool(ctx context.Context) error {
	like := d.objects()[0].Spec
	pool := &v1alpha1.ProxyPool{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: "shop"}, Spec: v1alpha1.ProxyPoolSpec{
		Replicas: ptr.To[int32](poolSize),
		Template: v1alpha1.ProxyTemplate{Spec: v1alpha1.ProxyTemplateSpec{Provider: like.Provider, Port: like.Port, HealthCheck: like.HealthCheck}},
		Rotation: &v1alpha1.Rotation{AfterBans: ptr.To[int32](1), MaxPerHour: ptr.To[int32](100)},
	}}
	if err := d.client.Create(ctx, pool); err != nil {
		return err
	}
	err := eventually(ctx, 30*time.Second, func() error {
		if err := d.client.Get(ctx, client.ObjectKeyFromObject(pool), pool); err != nil {
			return err
		}
		if !meta.IsStatusConditionTrue(pool.Status.Conditions, v1alpha1.ConditionReady) {
			return fmt.Errorf("the pool is not Ready: %v", pool.Status.Conditions)
		}
		return nil
	})
	if err != nil {
		return err
	}

	start, c := time.Now(), &crawler{demo: d, todo: make(chan int, pages), reported: map[string]time.Time{}}
	for page := range pages {
		c.todo <- page
	}
	close(c.todo)
	ctx, cancel := context.WithTimeout(ctx, crawlLimit)
	defer cancel()
	workers, ctx := errgroup.WithContext(ctx)
	for i := range poolSize {
		workers.Go(func() error { return c.work(ctx, fmt.Sprint("worker-", i)) })
	}
	err = workers.Wait()
	fmt.Printf("      pages: %d of %d in %.1f s (at most %.0f); exits banned: %d; requests from an exit after its ban: %d\n",
		c.fetched, pages, time.Since(start).Seconds(), crawlLimit.Seconds(), len(c.reported), c.reused)
	if err == nil && c.reused > 0 {
		return errors.New("a banned exit was used again")
	}
	return err
}

// crawler fetches pages with one session per worker, and reports each 403 as a ban of that session's exit.
type crawler struct {
	*demo
	todo chan int

	mu sync.Mutex
	// reported has the time at which the first report of each exit was acknowledged.
	reported        map[string]time.Time
	fetched, reused int
}

func (c *crawler) work(ctx context.Context, session string) error {
	via := *c.gatewayURL
	password, _ := via.User.Password()
	via.User = url.UserPassword(via.User.Username()+",pool=shop,wait=30,session="+session, password)
	transport := &http.Transport{Proxy: http.ProxyURL(&via)}
	defer transport.CloseIdleConnections()
	for page := range c.todo {
		for done := false; !done; {
			var err error
			// A report closes the exit's connections, including those of other workers, so a failed request is repeated.
			if done, err = c.fetch(ctx, transport, session, page); !done && ctx.Err() != nil {
				return errors.Join(ctx.Err(), err)
			}
		}
	}
	return c.call(ctx, http.MethodDelete, "/v1/sessions/"+session, nil, nil)
}

func (c *crawler) fetch(ctx context.Context, transport http.RoundTripper, session string, page int) (done bool, _ error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("%s/shop/%d", c.originURL, page), nil)
	if err != nil {
		return false, err
	}
	sent := time.Now()
	res, err := transport.RoundTrip(req)
	if err != nil {
		return false, err
	}
	defer res.Body.Close() //nolint:errcheck // read to its end below
	exit, err := io.ReadAll(res.Body)
	if err != nil {
		return false, err
	}
	switch res.StatusCode {
	case http.StatusOK:
	case http.StatusForbidden:
		if err := c.post(ctx, "/v1/sessions/"+session+"/report", map[string]string{"result": "banned"}, nil); err != nil {
			return false, err
		}
	default:
		return false, fmt.Errorf("page %d: %s", page, res.Status)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	switch at, known := c.reported[string(exit)]; {
	case known && at.Before(sent):
		c.reused++
	case res.StatusCode == http.StatusOK:
		c.fetched++
	case !known:
		c.reported[string(exit)] = time.Now()
	}
	return res.StatusCode == http.StatusOK, nil
}
