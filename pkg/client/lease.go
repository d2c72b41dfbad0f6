package client

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"sync"
	"time"
)

// Lease is the right to use one proxy until the lease is released or lost. It is renewed in the
// background:
//
//	         renewed when half of the remaining time has passed
//	          ┌──────┐
//	Acquire ──▶ held ──┬── draining, or maximum lifetime is reached ──▶ ending ── ExpiresAt ──▶ lost (ErrExpired)
//	                   ├── unknown to the server, expired, proxy gone, epoch changed ─────────▶ lost
//	                   └── Release, Client.Close ───────────────────────────────────────────▶ released
//
// Once Done is closed, the proxy may be leased to another client, so send nothing more through it.
// All methods are safe for concurrent use.
type Lease struct {
	c         *Client
	id, epoch string
	exit      string
	req       Request

	done, ending chan struct{}
	// stopped is closed when the renewal goroutine has exited.
	stopped chan struct{}
	// cancel stops the renewal goroutine.
	cancel context.CancelFunc

	mu      sync.Mutex
	proxy   Proxy
	url     *url.URL
	given   time.Duration
	expires time.Time
	err     error
	// noRenewal is true once the ending channel has been closed.
	noRenewal bool
	// stopExpiry stops the timer that ends the lease when it expires.
	stopExpiry func() bool

	// releasing is a mutex whose wait can be canceled. It holds one value while no Release call is
	// running, and it guards released.
	releasing chan struct{}
	released  bool
}

func newLease(c *Client, g grant, req Request, since time.Time) *Lease {
	l := &Lease{
		c: c, id: g.id, epoch: g.epoch, exit: g.exit, req: req, proxy: g.proxy,
		url: g.proxy.proxyURL(), given: g.ttl, expires: since.Add(g.ttl),
		done: make(chan struct{}), ending: make(chan struct{}),
		stopped: make(chan struct{}), releasing: make(chan struct{}, 1),
		stopExpiry: func() bool { return true },
	}
	l.releasing <- struct{}{}
	return l
}

// ID returns the server's identifier for the lease. Any process that has the ID and the bearer
// token can release the lease.
func (l *Lease) ID() string { return l.id }

// Target returns the host name that the lease was requested for, in canonical form. It is empty if
// the request named no target.
func (l *Lease) Target() string { return l.req.Target }

// Exit returns an opaque name for the lease's exit address on a rotating proxy (a vendor's endpoint
// with many exit addresses). It is empty for any other proxy.
func (l *Lease) Exit() string { return l.exit }

// Proxy returns the proxy as of the last renewal: credentials may change while the lease lasts. It
// does not block.
func (l *Lease) Proxy() Proxy {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.proxy
}

// HTTPProxy returns the proxy's URL with user name and password, for use as http.Transport.Proxy or
// with Colly's SetProxyFunc. It ignores its argument and does not block. Once the lease has ended
// it returns an error that wraps Err, so the transport opens no new connection. Open connections
// stay open: call the transport's CloseIdleConnections when Done is closed, or use Transport. Log
// the URL only through its Redacted method.
func (l *Lease) HTTPProxy(*http.Request) (*url.URL, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err != nil {
		return nil, fmt.Errorf("client: the lease has ended: %w", l.err)
	}
	u := *l.url
	return &u, nil
}

// ExpiresAt returns when the lease expires unless it is renewed again. The time is counted on the
// local clock from when the request was sent, so it is never later than the expiry on the server,
// even with clock skew.
func (l *Lease) ExpiresAt() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.expires
}

// Done is closed when the lease is over: lost or released. Err then says which.
func (l *Lease) Done() <-chan struct{} { return l.done }

// Ending returns a channel that is closed when the lease will no longer be renewed, because its
// proxy is draining or the lease has reached its maximum lifetime. The lease stays usable until
// ExpiresAt, so finish the work, release the lease and acquire a new lease. The channel is also
// closed when the lease ends.
func (l *Lease) Ending() <-chan struct{} { return l.ending }

// Err returns nil until Done is closed, then what ended the lease: ErrReleased, ErrExpired,
// ErrProxyGone, ErrUnknownLease or ErrEpochChanged.
func (l *Lease) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Format implements fmt.Formatter. It prints the proxy's name and the expiry, but not the lease ID
// or the credentials.
func (l *Lease) Format(f fmt.State, _ rune) {
	p := l.Proxy()
	_, _ = io.WriteString(f, "lease on "+p.Namespace+"/"+p.Name+" until "+l.ExpiresAt().UTC().Format(time.RFC3339))
}

// LogValue implements slog.LogValuer, like Format.
func (l *Lease) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(l)) }

// start starts the renewal goroutine and the expiry timer. The caller must hold l.c.mu.
func (l *Lease) start() {
	var ctx context.Context
	ctx, l.cancel = context.WithCancel(l.c.alive)
	l.mu.Lock()
	l.armExpiry()
	l.mu.Unlock()
	go func() {
		defer l.c.leave()
		defer close(l.stopped)
		l.keep(ctx)
	}()
}

// armExpiry sets the timer for l.expires. l.mu is held.
func (l *Lease) armExpiry() {
	l.stopExpiry()
	l.stopExpiry = l.c.o.clock.AfterFunc(l.expires.Sub(l.c.o.clock.Now()), func() {
		if !l.c.o.clock.Now().Before(l.ExpiresAt()) {
			l.lose(ErrExpired)
		}
	})
}

// lose ends the lease for a reason other than Release, and logs a warning.
func (l *Lease) lose(why error) {
	if l.end(why) {
		l.c.o.Logger.Warn("lease lost", "lease", l, "error", why)
	}
}

// end marks the lease as ended and closes Done. It returns false if the lease had already ended.
func (l *Lease) end(why error) bool {
	l.mu.Lock()
	first := l.err == nil
	if first {
		l.err = why
		l.stopExpiry()
		l.closeEnding()
		close(l.done)
	}
	l.mu.Unlock()
	if first {
		l.cancel()
		l.c.unregister(l)
	}
	return first
}

// closeEnding closes the ending channel unless it is already closed. The caller must hold l.mu.
func (l *Lease) closeEnding() {
	if !l.noRenewal {
		l.noRenewal = true
		close(l.ending)
	}
}
