package session

import (
	"cmp"
	"context"
	"errors"
	"net"
	"time"

	"github.com/digitalocean/go-libvirt"
)

// maxInFlight limits the concurrent calls on one connection, including calls that their callers
// have abandoned.
const maxInFlight = 64

// Link is one connection to a libvirt daemon.
type Link struct {
	host  *Host
	api   API
	slots chan struct{}
	// suspect is signalled when a caller abandons a call, because the host may have stopped responding.
	suspect chan struct{}
	// life is cancelled when the connection or its Host is closed, and its cause says why. Calling
	// end closes the connection. Only the first cause is kept.
	life context.Context //nolint:containedctx // it lasts as long as the connection, not one call
	end  context.CancelCauseFunc
}

var errClosed = errors.New("the connection is closed")

// oneConn is a dialer for the client library that returns an existing connection.
type oneConn struct{ net.Conn }

func (d oneConn) Dial() (net.Conn, error) { return d.Conn, nil }

// open performs the libvirt handshake on conn. It blocks until the daemon has responded or ctx has
// ended, and closes conn on failure. The caller must have called h.enter.
func (h *Host) open(ctx context.Context, conn net.Conn) (*Link, error) {
	l := &Link{host: h, slots: make(chan struct{}, maxInFlight), suspect: make(chan struct{}, 1)}
	l.life, l.end = context.WithCancelCause(h.ctx)

	// Close conn in a separate goroutine. Closing can be slow if the remote side is unresponsive,
	// and must not delay pending calls.
	h.wg.Go(func() {
		<-l.life.Done()
		_ = conn.Close()
	})

	speak := h.opts.Speak
	if speak == nil {
		speak = Client
	}

	stop := context.AfterFunc(ctx, func() { l.end(context.Cause(ctx)) })
	var err error
	f := newFramed(conn, l.end)
	l.api, err = speak(f)
	f.proceed()
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}

	if err != nil {
		l.end(err)
		if ctx.Err() != nil {
			err = context.Cause(ctx)
		}
		return nil, err
	}
	return l, nil
}

// Client starts a go-libvirt client on conn and performs the handshake. It blocks until the daemon
// has responded.
func Client(conn net.Conn) (API, error) {
	c := libvirt.NewWithDialer(oneConn{conn})
	return c, c.Connect()
}

// Close closes the connection and fails all pending calls. It does not block.
func (l *Link) Close() error {
	l.end(errClosed)
	return nil
}

// lost returns the error for a call that was in progress when the connection ended.
func (l *Link) lost() error { return &lostError{context.Cause(l.life)} }

func (l *Link) alive() bool { return l.life.Err() == nil }

// on runs one call on the connection. It returns when the daemon responds, ctx ends or the
// connection ends.
func on[T any](ctx context.Context, l *Link, f func(API) (T, error)) (T, error) {
	var zero T
	select {
	case l.slots <- struct{}{}:
	case <-l.life.Done():
		return zero, l.lost()
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}

	if ctx.Err() != nil { // select may pick the slot although ctx has ended, and a late call must not be sent
		<-l.slots
		return zero, context.Cause(ctx)
	}

	type answer struct {
		v   T
		err error
	}

	answered := make(chan answer, 1)
	go func() {
		defer func() { <-l.slots }()
		if over(ctx) {
			answered <- answer{err: cmp.Or(context.Cause(ctx), context.DeadlineExceeded)}
			return
		}
		v, err := f(l.api)
		answered <- answer{v, err}
	}()

	select {
	case a := <-answered:
		if a.err != nil && !answeredByDaemon(a.err) && !l.alive() {
			return zero, l.lost() // the library's error would only describe its own internal state
		}
		return a.v, a.err
	case <-l.life.Done():
		return zero, l.lost()
	case <-ctx.Done():
		select {
		case l.suspect <- struct{}{}:
		default:
		}
		return zero, context.Cause(ctx)
	}
}

// over reports whether ctx has ended or its deadline has passed. After the process was paused or
// the machine was suspended, this code may run before the context's timer fires.
func over(ctx context.Context) bool {
	deadline, limited := ctx.Deadline()
	return ctx.Err() != nil || limited && !time.Now().Before(deadline)
}

func answeredByDaemon(err error) bool {
	_, ok := errors.AsType[libvirt.Error](err)
	return ok
}

// lostError means that the connection ended while a call was in progress. The call may have taken
// effect.
type lostError struct{ err error }

func (e *lostError) Error() string { return "the connection was lost" }
func (e *lostError) Unwrap() error { return e.err }

// openingError means that the libvirt handshake on a new connection failed.
type openingError struct{ err error }

func (e *openingError) Error() string { return "opening the libvirt connection: " + e.err.Error() }
func (e *openingError) Unwrap() error { return e.err }

// Unopened reports whether err means that the connection was established but the libvirt handshake
// failed. It returns false if the daemon itself responded with an error.
func Unopened(err error) bool {
	_, ok := errors.AsType[*openingError](err)
	return ok && !answeredByDaemon(err)
}

// Lost reports whether err means that the connection was lost or closed before a call could finish.
func Lost(err error) bool {
	_, ok := errors.AsType[*lostError](err)
	return ok || errors.Is(err, errClosed)
}
