package client

import (
	"context"
	"errors"
	"net/http"
	"time"
)

// finishTime is the total timeout for reporting on a lease and releasing it. Each of the two calls
// gets half.
const finishTime = 20 * time.Second

// slot tracks one lease of a Transport, from before it is acquired until after it is released. Only
// the slot's goroutine, run, acquires, reports and releases.
type slot struct {
	t      *Transport
	target string
	// life is canceled, by cut, to abort the requests through the slot and the wait for its lease.
	life context.Context //nolint:containedctx // it lasts as long as the slot, which many requests share
	cut  context.CancelCauseFunc

	// ready is closed when acquiring has finished. Either lease, http and conns are then set, or err is.
	ready chan struct{}
	lease *Lease
	http  *http.Transport
	conns *conns
	err   error

	// retiring is closed when the slot stops accepting requests, and idle when its last request has
	// also finished. judged is closed when result becomes a ban or rate limit, and reported when
	// the report has been sent, has failed or is not needed.
	retiring, idle, judged, reported chan struct{}
	// tried is closed when the slot that this slot replaces need no longer keep its lease, which is
	// after the first acquire request. gone is closed when the slot's own lease has been released.
	tried, gone chan struct{}

	// Guarded by t.mu.
	users, uses int
	retired     bool
	idleClosed  bool
	idleSince   time.Time
	result      Result
	successor   *slot
	counts      bool // whether the slot counts against MaxLeases
}

// newSlot creates a slot and starts its goroutine. before is the slot that it replaces, or nil. The
// caller must hold t.mu.
func (t *Transport) newSlot(target string, before *slot) *slot {
	s := &slot{
		t: t, target: target, ready: make(chan struct{}), retiring: make(chan struct{}), idle: make(chan struct{}),
		judged: make(chan struct{}), reported: make(chan struct{}),
		tried: make(chan struct{}), gone: make(chan struct{}), counts: true,
	}
	s.life, s.cut = context.WithCancelCause(context.Background())
	t.slots[s] = struct{}{}
	t.open[target] = append(t.open[target], s)
	t.wg.Go(func() { s.run(before) })
	return s
}

// closeIdle closes the idle channel unless it is already closed. The caller must hold t.mu.
func (s *slot) closeIdle() {
	if !s.idleClosed {
		s.idleClosed = true
		close(s.idle)
	}
}

func (s *slot) run(before *slot) {
	defer close(s.gone)
	defer s.t.remove(s)
	defer s.cut(nil)

	lease, err := s.acquire(before)
	s.t.mu.Lock()
	s.lease, s.err = lease, err
	if err == nil {
		s.connect()
	}
	s.idleSince = s.t.o.Client.o.clock.Now()
	s.t.mu.Unlock()
	close(s.ready)
	if err != nil {
		close(s.reported)
		return
	}
	s.watch()
	s.finish()
}

// acquire leases a proxy. If the slot replaces before, acquire first tries while before still holds
// its lease, in order to get a different proxy. If no proxy is free, it tries again after that
// lease has been released.
func (s *slot) acquire(before *slot) (*Lease, error) {
	req := s.t.o.Lease
	req.Target = s.target
	if before != nil {
		now := req
		now.Wait = 0
		lease, err := s.t.o.Client.Acquire(s.life, now)
		close(s.tried)
		if !errors.Is(err, ErrNoMatch) {
			return lease, err
		}

		select {
		case <-before.gone:
		case <-s.life.Done():
			return nil, context.Cause(s.life)
		}
	} else {
		close(s.tried)
	}
	return s.t.o.Client.Acquire(s.life, req)
}

// connect creates the slot's own http.Transport, so that no connection is shared between leases.
func (s *slot) connect() {
	s.http = s.t.o.Base.Clone()
	s.http.Proxy = s.lease.HTTPProxy
	s.http.OnProxyConnectResponse = checkConnect
	s.conns = newConns(s.http)
	s.http.DialContext = s.conns.DialContext

	// Clear the other dial functions, so that net/http cannot bypass the DialContext that tracks
	// connections.
	s.http.Dial, s.http.DialTLS, s.http.DialTLSContext = nil, nil, nil //nolint:staticcheck // Dial and DialTLS are deprecated, but net/http still uses them
	if certificate := s.lease.Proxy().Certificate; certificate != "" {
		// With a proxy, net/http uses this for the first hop only, and TLSClientConfig for the target.
		s.http.DialTLSContext = pinned(s.conns.DialContext, certificate)
	}
}

// watch blocks until the slot is retired. It retires the slot itself after IdleTimeout, or when the
// lease can no longer be renewed.
func (s *slot) watch() {
	next := s.t.o.IdleTimeout
	for {
		timer := s.t.o.Client.o.clock.NewTimer(next)
		select {
		case <-s.retiring:
			timer.Stop()
			return
		case <-s.lease.Ending():
			timer.Stop()
			s.t.retire(s)
		case <-timer.C():
			next = s.t.retireIdle(s)
		}
	}
}

// finish reports the result, waits for the remaining requests, closes the connections and releases
// the lease.
func (s *slot) finish() {
	// Report a ban immediately, without waiting for the last response body to be read.
	select {
	case <-s.judged:
	case <-s.idle:
	case <-s.life.Done():
	case <-s.lease.Done():
		s.cut(s.lease.Err())
	}

	s.report()
	close(s.reported)
	select {
	case <-s.idle:
	case <-s.life.Done():
	case <-s.lease.Done():
		s.cut(s.lease.Err())
	}

	s.http.CloseIdleConnections()
	s.conns.close()
	s.t.mu.Lock()
	next := s.successor
	s.t.mu.Unlock()
	if next != nil {
		<-next.tried
	}
	s.bounded(s.lease.Release, "transport could not release a lease; it will expire")
}

// report sends the slot's result to the server, unless there is no result or the server no longer
// knows the lease.
func (s *slot) report() {
	s.t.mu.Lock()
	result := s.result
	s.t.mu.Unlock()
	why := s.lease.Err()
	if result != ResultNone && !errors.Is(why, ErrEpochChanged) && !errors.Is(why, ErrUnknownLease) {
		s.bounded(func(ctx context.Context) error {
			return s.lease.Report(ctx, result, "")
		}, "transport could not send a report")
	}
}

func (s *slot) bounded(f func(context.Context) error, failed string) {
	c := s.t.o.Client
	ctx, cancel := context.WithTimeout(c.alive, finishTime/2)
	defer cancel()
	if err := f(ctx); err != nil {
		c.o.Logger.Warn(failed, "lease", s.lease, "error", err)
	}
}
