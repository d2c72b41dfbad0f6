package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"sync"
	"sync/atomic"
)

// send sends req through the slot's leased proxy. The caller must already be counted in s.users,
// and the response body counts as another user until it is closed. again is true if the lease is
// unusable and req may be retried through another lease.
func (s *slot) send(req *http.Request) (resp *http.Response, again bool, err error) {
	ctx, cancel := context.WithCancelCause(req.Context())
	stop := context.AfterFunc(s.life, func() { cancel(context.Cause(s.life)) })
	var sent atomic.Bool
	out := req.WithContext(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(httptrace.GotConnInfo) { sent.Store(true) },
	}))
	resp, err = s.http.RoundTrip(out)
	if err == nil {
		resp, err = refused(resp)
	}
	if s.lease.Exit() != "" && exitFailed(req, resp, err) {
		s.t.retire(s)
	}

	result := s.t.o.Classify(resp, err)
	if s.t.note(s, result) {
		// Wait until the ban or rate limit has been reported, so that the next request does not get
		// the same exit address.
		select {
		case <-s.reported:
		case <-req.Context().Done():
		}
	}

	if err != nil {
		stop()
		cancel(nil)
		again = rewindable(req) && req.Context().Err() == nil && s.useless(req, err, sent.Load())
		return nil, again, s.explain(req, err)
	}

	s.t.mu.Lock()
	s.users++
	s.t.mu.Unlock()
	resp.Request = req
	resp.Body = s.body(resp, func() {
		stop()
		cancel(nil)
		s.t.put(s)
	})
	return resp, false, nil
}

// useless reports whether err shows that the slot's lease is unusable and that req may safely be
// retried through another lease.
func (s *slot) useless(req *http.Request, err error, sent bool) bool {
	answered := errors.As(err, new(*ProxyError))
	switch {
	case sent && !answered && !repeatable(req):
		return false
	case s.lease.Err() != nil:
		return !s.closed()
	case s.lease.Exit() != "" && !sent:
		return true // vendors use different status codes to reject a tunnel through a bad exit, so any failure counts
	}
	return dead(req, err, sent)
}

func (s *slot) closed() bool {
	s.t.mu.Lock()
	defer s.t.mu.Unlock()
	return s.t.closed
}

// refused turns a response into a *ProxyError if the proxy itself rejected the credentials (407) or
// is overloaded (503).
func refused(resp *http.Response) (*http.Response, error) {
	if !byProxy(resp) {
		return resp, nil
	}

	e := proxyError(resp)
	if !e.useless() || (e.Status != http.StatusProxyAuthRequired && !ownProxyError(resp)) {
		return resp, nil
	}
	_ = resp.Body.Close()
	return nil, e
}

// explain adds the proxy's name to err. If the lease was lost or the Transport was closed during
// the request, it also gives that cause.
func (s *slot) explain(req *http.Request, err error) error {
	if why := context.Cause(s.life); why != nil && req.Context().Err() == nil {
		err = why
	} else if why := s.lease.Err(); why != nil && req.Context().Err() == nil && !errors.Is(err, why) {
		err = fmt.Errorf("%w (%w)", why, err)
	}
	p := s.lease.Proxy()
	return fmt.Errorf("client: through proxy %s/%s: %w", p.Namespace, p.Name, err)
}

// body is a response's body that calls done once, when it is read to its end, fails, or is closed.
type body struct {
	io.ReadCloser
	s    *slot
	done func()
	// half is true for an upgraded connection, which may still be written to after reading ends.
	// Only Close calls done then.
	half bool
}

// duplex is the body of a response that switched protocols.
type duplex struct {
	*body
	io.Writer
}

func (s *slot) body(resp *http.Response, done func()) io.ReadCloser {
	w, both := resp.Body.(io.Writer)
	b := &body{ReadCloser: resp.Body, s: s, done: sync.OnceFunc(done), half: both}
	if both {
		return duplex{b, w}
	}
	return b
}

// Read implements io.Reader.
func (b *body) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == nil {
		return n, nil
	}
	if why := b.s.over(); why != nil && !errors.Is(err, io.EOF) {
		err = fmt.Errorf("client: cut off: %w", why)
	}
	if !b.half {
		b.done()
	}
	return n, err
}

// Close implements io.Closer.
func (b *body) Close() error {
	err := b.ReadCloser.Close()
	b.done()
	return err
}

// over returns the reason why the slot was canceled or its lease ended, or nil while the slot is
// still usable.
func (s *slot) over() error {
	if why := context.Cause(s.life); why != nil {
		return why
	}
	return s.lease.Err()
}
