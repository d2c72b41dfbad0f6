package main

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// crawler is a client of the lease API on one connection, which it opens when it has none.
type crawler struct {
	address string
	conn    *harness.Conn
	// lease is the path of the last lease.
	lease string
}

func (c *crawler) acquire(ctx context.Context, country, target string, ttl time.Duration) error {
	body := fmt.Sprintf(`{"selector":{"country":%q},"target":%q,"ttlSeconds":%.0f}`, country, target, ttl.Seconds())
	if err := c.call(ctx, http.MethodPost, "/v1/leases", body, http.StatusCreated); err != nil {
		return err
	}
	id, err := c.conn.LeaseID()
	c.lease = "/v1/leases/" + id
	return err
}

func (c *crawler) ban(ctx context.Context, cooldown time.Duration) error {
	return c.call(ctx, http.MethodPost, c.lease+"/report", fmt.Sprintf(`{"result":"banned","cooldownSeconds":%.0f}`, cooldown.Seconds()), http.StatusNoContent)
}

func (c *crawler) release(ctx context.Context) error {
	return c.call(ctx, http.MethodDelete, c.lease, "", http.StatusNoContent)
}

func (c *crawler) call(ctx context.Context, method, path, body string, want int) (err error) {
	if c.conn == nil {
		if c.conn, err = harness.Dial(ctx, c.address); err != nil {
			return err
		}
	}
	if err = c.conn.Call(harness.Request(method, path, body), want); c.conn.Status == 0 {
		c.disconnect()
	}
	return err
}

func (c *crawler) disconnect() {
	if c.conn != nil {
		_ = c.conn.Close()
		c.conn = nil
	}
}

// results are the outcomes of one kind of request. They are safe for concurrent use.
type results struct {
	mu     sync.Mutex
	since  time.Time
	took   []time.Duration
	failed error
}

func (r *results) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.since, r.took, r.failed = time.Now(), nil, nil
}

func (r *results) add(took time.Duration, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err != nil {
		r.failed = err
		return
	}
	r.took = append(r.took, took)
}

// percentOf returns the successes as a share of those that were due at a rate per second. A slow
// machine does not reach 100.
func (r *results) percentOf(rate float64) float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return 100 * float64(len(r.took)) / (rate * time.Since(r.since).Seconds())
}

func (r *results) p99Millis() float64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.took) == 0 {
		return math.NaN()
	}
	return harness.P99(r.took).Seconds() * 1000
}

// err returns the last failure.
func (r *results) err() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.failed
}
