package operator

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"
)

const (
	// soakHolders compete for the four slots of the capped Proxies.
	soakHolders = 7
	// soakLeaseTTL outlasts a takeover.
	soakLeaseTTL = 40 * time.Second
)

// soakHolds are the periods in which a client certainly held a slot of a capped proxy.
type soakHolds struct {
	mu  sync.Mutex
	all []soakHold
}

type soakHold struct {
	period
	proxy string
}

// holdCapped takes slots through the API or through a gateway, until ctx ends.
func (s *soak) holdCapped(ctx context.Context, worker int, holds *soakHolds) {
	hold, name := s.holdLease, "capped_leases"
	if worker < 2 {
		hold, name = s.holdTunnel, "capped_tunnels"
	}

	s.work(ctx, func() {
		if !idle(ctx, 250*time.Millisecond) {
			return
		}
		if h := hold(ctx); h.to.After(h.from) {
			s.count(name, 1)
			holds.mu.Lock()
			holds.all = append(holds.all, h)
			holds.mu.Unlock()
		}
	})
}

// holdLease keeps a lease until it has renewed it three times, and therefore across any outage. It
// ignores the epoch, so that the test sees an exceeded cap if a new leader has forgotten the lease.
func (s *soak) holdLease(ctx context.Context) soakHold {
	api, ttl := s.operator.crawler(s.T, testToken), fmt.Sprintf(`"ttlSeconds":%.0f`, soakLeaseTTL.Seconds())
	sendUntilServed := func(method, path, key, body string) reply {
		for {
			r := api.send(method, path, key, body)
			if r.status != 0 && r.status != http.StatusServiceUnavailable || !idle(ctx, 250*time.Millisecond) {
				return r
			}
		}
	}

	sent := time.Now()
	l := sendUntilServed(http.MethodPost, "/v1/leases", rand.Text(), `{"selector":{"kind":"capped"},"waitSeconds":3,`+ttl+`}`)
	if l.status != http.StatusCreated {
		return soakHold{}
	}

	h, expires := soakHold{period{from: time.Now()}, s.ns + "/" + l.Proxy.Name}, sent.Add(soakLeaseTTL)
	for renewals := 0; renewals < 3 && idle(ctx, time.Second); renewals++ {
		sent = time.Now()
		if r := sendUntilServed(http.MethodPost, "/v1/leases/"+l.LeaseID+"/renew", "", "{"+ttl+"}"); r.status == http.StatusOK {
			expires = sent.Add(soakLeaseTTL)
		} else if ctx.Err() == nil && time.Now().Before(expires) {
			s.count("leases_lost", 1)
			s.note("the lease %s was lost: %+v", l.LeaseID, r)
		}
	}

	if h.to = time.Now(); expires.Before(h.to) {
		h.to = expires
	}
	sendUntilServed(http.MethodDelete, "/v1/leases/"+l.LeaseID, "", "")
	return h
}

// holdTunnel uses a tunnel for three seconds, or until the gateway closes it.
func (s *soak) holdTunnel(ctx context.Context) soakHold {
	t, err := s.gateways[mathrand.N(2)].Load().connect(s.site, "kind=capped", "wait=3")
	if err != nil {
		return soakHold{}
	}
	defer t.Close()

	h := soakHold{period{from: time.Now()}, t.proxy}
	for i := 0; i < 12 && idle(ctx, 250*time.Millisecond); i++ {
		sent := time.Now()
		if _, err := t.begin("/")(); err != nil {
			break
		}
		h.to = sent
	}
	return h
}

// checkCaps counts the holds that began while their proxy was full.
func (s *soak) checkCaps(holds *soakHolds) {
	exceeded := 0.0
	for _, h := range holds.all {
		holders := 0
		for _, other := range holds.all {
			if other.proxy == h.proxy && other.contains(h.from) {
				holders++
			}
		}
		if holders > soakCap {
			if exceeded++; exceeded <= 20 {
				s.Logf("%s had %d holders at %s", h.proxy, holders, clockOf(h.from))
			}
		} else if holders == soakCap {
			s.count("caps_reached", 1)
		}
		if slices.ContainsFunc(s.outages, func(p period) bool { return h.contains(p.from) && h.contains(p.to) }) {
			s.count("holds_across_takeovers", 1)
		}
	}

	s.wantSome("capped_leases", "capped_tunnels", "caps_reached", "holds_across_takeovers")
	s.atMost("caps_exceeded", exceeded, 0)
	s.atMost("leases_lost", s.counts["leases_lost"], 0)
}
