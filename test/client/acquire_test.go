package client_test

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestALeaseSaysWhatIsLeased(t *testing.T) {
	r := newRig(t)
	r.put("a")
	c := r.client()

	l := r.acquire(c, client.Request{Selector: map[string]string{"country": "de"}, Namespace: "ns", TTL: time.Minute, Target: "Shop.Example.", Prefer: client.PreferRotation})
	p := l.Proxy()
	if p.Name != "a" || p.Namespace != "ns" || p.URL != "http://a.proxies.test:3128" || p.ExitAddress != "198.51.100.7" ||
		p.Attributes["country"] != "de" || p.Latency != 12*time.Millisecond || p.MaxConcurrentLeases != 1 || !p.Healthy {
		t.Errorf("proxy is %+v", p)
	}
	if p.Auth == nil || p.Auth.Username != testUser || p.Auth.Password.Reveal() != testPassword {
		t.Error("credentials are missing or wrong")
	}
	if l.Target() != "shop.example" || !l.ExpiresAt().Equal(r.clock.Now().Add(time.Minute)) || l.Err() != nil || closed(l.Done()) || closed(l.Ending()) {
		t.Errorf("%v: target %q, expires %v, error %v", l, l.Target(), l.ExpiresAt(), l.Err())
	}

	must(t, l.Release(t.Context()))
	wantIs(t, l.Err(), client.ErrReleased)
	must(t, l.Release(t.Context()))
	r.wantLive(0)
	if n := r.count("DELETE", leasesPath+"/"+l.ID()); n != 1 {
		t.Errorf("released %d times", n)
	}
}

func TestMaxTierZeroKeepsALeaseFromADearerProxy(t *testing.T) {
	r := newRig(t)
	r.put("vendor", func(p *fleet.Proxy) { p.Tier, p.Price.PerGB = 1, money.Unit*9/2 })
	c := r.client()

	_, err := c.Acquire(t.Context(), client.Request{MaxTier: new(0)})
	wantIs(t, err, client.ErrNoMatch)
	if p := r.acquire(c, client.Request{}).Proxy(); p.Tier != 1 || p.Price != (client.Price{PerGB: "4.5"}) {
		t.Errorf("the proxy has the tier %d and the price %+v", p.Tier, p.Price)
	}
}

func TestRequestsOutOfBoundsNameTheField(t *testing.T) {
	c := newRig(t).client()
	for field, req := range map[string]client.Request{
		"MaxTier": {MaxTier: new(10)},
		"TTL":     {TTL: 1500 * time.Millisecond},
		"Wait":    {Wait: -1},
		"Prefer":  {Prefer: "cheap"},
		"target":  {Target: "https://shop.example/"},
	} {
		if _, err := c.Acquire(t.Context(), req); err == nil || !strings.Contains(err.Error(), field) {
			t.Errorf("%s: error is %v", field, err)
		}
	}

	if _, err := c.Acquire(t.Context(), client.Request{TTL: 48 * time.Hour}); !errors.Is(err, client.ErrTTLOutOfRange) {
		t.Errorf("error is %v", err)
	}
	if _, err := c.Acquire(t.Context(), client.Request{Namespace: "No Namespace"}); !errors.Is(err, client.ErrInvalidRequest) {
		t.Errorf("error is %v", err)
	}
}

func TestNoMatchSaysWhy(t *testing.T) {
	r := newRig(t)
	c := r.client()
	_, err := c.Acquire(t.Context(), client.Request{Wait: time.Hour})
	var none *client.NoMatchError
	if !errors.As(err, &none) || *none != (client.NoMatchError{}) {
		t.Fatalf("error is %v, want a NoMatchError at once: waiting is no use", err)
	}

	r.put("a")
	r.put("b", draining)
	first := r.acquire(c, client.Request{TTL: 20 * time.Second})
	_, err = c.Acquire(t.Context(), client.Request{})
	wantIs(t, err, client.ErrNoMatch)
	if !errors.As(err, &none) || none.Considered != 2 || none.AtCapacity != 1 || none.Unhealthy != 1 || none.RetryAfter < 5*time.Second {
		t.Fatalf("%+v", none)
	}
	if !none.FreeAt.Equal(first.ExpiresAt()) {
		t.Errorf("free at %v, want %v", none.FreeAt, first.ExpiresAt())
	}
}

// The wait is longer than the server accepts in one request, so the client sends several. The proxy
// becomes free during the second.
func TestWaitIsSentInSlices(t *testing.T) {
	r := newRig(t)
	r.put("a")
	c := r.client()
	held := r.acquire(c, client.Request{TTL: time.Hour})
	var bodies atomic.Int32
	r.on(func(_ http.ResponseWriter, req *http.Request, _ http.Handler) bool {
		if acquiring(req) {
			bodies.Add(1)
		}
		return false
	})

	got := make(chan *client.Lease, 1)
	go func() {
		l, err := c.Acquire(t.Context(), client.Request{Wait: 10 * time.Minute, TTL: 5 * time.Second})
		if err != nil {
			t.Error(err)
		}
		got <- l
	}()
	r.steps(time.Second, "second slice", func() bool { return bodies.Load() >= 2 })
	eventually.True(t, "it to wait", func() bool { return r.ledger.Waiting() == 1 })

	// This step is longer than the TTL. If the TTL counted from when the request was sent, the
	// lease would expire at once.
	r.clock.Step(10 * time.Second)
	must(t, held.Release(t.Context()))
	r.steps(250*time.Millisecond, "the grant", func() bool { return r.ledger.Waiting() == 0 })
	eventually.True(t, "the lease", func() bool { return len(got) == 1 })

	l := <-got
	// The lease was granted at an unknown moment of the wait. The client renews it before returning
	// it, so that its expiry is known.
	if l == nil || r.left(l) <= 0 {
		t.Fatalf("%v has %v left", l, r.left(l))
	}
	r.wantLive(1)
}

func TestContextEndsEveryPhase(t *testing.T) {
	phases := map[string]func(t *testing.T, r *rig) *client.Client{
		"before": func(_ *testing.T, r *rig) *client.Client { return r.client(realTime) },
		"no answer": func(t *testing.T, r *rig) *client.Client {
			address := startSilentServer(t)
			return r.client(realTime, func(o *client.Options) { o.BaseURL = "http://" + address })
		},
		"in the queue": func(t *testing.T, r *rig) *client.Client {
			r.put("a")
			c := r.client(realTime)
			r.acquire(c, client.Request{})
			return c
		},
		"between two tries": func(_ *testing.T, r *rig) *client.Client {
			r.leading.Store(false)
			return r.client() // its clock does not advance
		},
		"token": func(_ *testing.T, r *rig) *client.Client {
			return r.client(realTime, func(o *client.Options) {
				o.Token, o.TokenSource = "", func(ctx context.Context) (string, error) { <-ctx.Done(); return "", ctx.Err() }
			})
		},
	}

	for name, phase := range phases {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			c := phase(t, r)
			live := r.ledger.Live()
			ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
			defer cancel()
			if name == "before" {
				cancel()
			}

			var err error
			eventually.Returns(t, "Acquire", func() { _, err = c.Acquire(ctx, client.Request{Wait: time.Hour}) })
			if !errors.Is(err, context.DeadlineExceeded) && !errors.Is(err, context.Canceled) {
				t.Fatalf("error is %v", err)
			}

			must(t, c.Close(t.Context()))
			if now := r.ledger.Live(); now > live {
				t.Errorf("%d leases are left", now)
			}
		})
	}
}

func TestTwoHundredAtOnce(t *testing.T) {
	r := newRig(t)
	for i := range 20 {
		r.put("p"+string(rune('a'+i)), func(p *fleet.Proxy) { p.Cap = 2 })
	}
	c := r.client(realTime)

	var held, most atomic.Int32
	var wg sync.WaitGroup
	for range 200 {
		wg.Go(func() {
			l, err := c.Acquire(t.Context(), client.Request{Wait: 10 * time.Minute, TTL: time.Minute})
			if err != nil {
				t.Error(err)
				return
			}
			for n := held.Add(1); ; {
				m := most.Load()
				if n <= m || most.CompareAndSwap(m, n) {
					break
				}
			}
			held.Add(-1)
			if err := l.Release(t.Context()); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()

	if most.Load() > 40 {
		t.Errorf("%d leases were held at one time", most.Load())
	}
	r.wantLive(0)
}
