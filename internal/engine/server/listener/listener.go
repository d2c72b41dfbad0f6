// Package listener serves the API's handler on one address. It owns the socket, TLS, the limits on
// connections and the graceful shutdown, and knows nothing about routes or tokens.
package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"strings"
	"sync/atomic"

	"github.com/go-logr/logr"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/connlimit"
)

// MaxHeaderBytes bounds the request line and the headers; net/http responds with 431 beyond it.
const MaxHeaderBytes = 32 << 10

// Options configure a Listener. Only TLS and Log are optional.
type Options struct {
	// Address is the host:port to listen on. Port 0 selects a free port, which Listener.Addr returns.
	Address string
	// TLS enables HTTPS, and is nil for plain HTTP. The Listener does not modify it.
	TLS *tls.Config
	// Limits must have been completed with Limits.Complete.
	Limits
	Log logr.Logger
	// OnListen is called once, before the first connection is accepted.
	OnListen func(net.Addr)
	// OnHandshakeFailure is called with one of connlimit.HandshakeReasons. It must not block.
	OnHandshakeFailure func(reason string)
}

// Listener serves a handler on one address. It is a manager Runnable that runs on every replica.
type Listener struct {
	o       Options
	handler http.Handler

	started atomic.Bool
	limited atomic.Pointer[connlimit.Listener]
	// bound is closed when addr or bindErr is set.
	bound   chan struct{}
	addr    net.Addr
	bindErr error
}

// New returns a Listener that does not listen until Start is called.
func New(handler http.Handler, o Options) *Listener {
	return &Listener{o: o, handler: handler, bound: make(chan struct{})}
}

// NeedLeaderElection returns false. A standby responds with not_leader, so that a client never
// hangs on it.
func (l *Listener) NeedLeaderElection() bool { return false }

// Connections returns the number of open connections. It does not block.
func (l *Listener) Connections() int {
	if c := l.limited.Load(); c != nil {
		return c.Count()
	}
	return 0
}

// Addr returns the bound address. It blocks until Start has bound it or has failed, or until ctx ends.
func (l *Listener) Addr(ctx context.Context) (net.Addr, error) {
	select {
	case <-l.bound:
		return l.addr, l.bindErr
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// Start listens and serves until ctx ends. It then stops accepting connections, gives requests in
// flight ShutdownTimeout to finish, closes the remaining connections, and returns nil. It returns
// an error if it cannot listen, if serving fails, or if it is called twice.
func (l *Listener) Start(ctx context.Context) error {
	if l.started.Swap(true) {
		return errors.New("discovery: started twice")
	}

	socket, err := new(net.ListenConfig).Listen(ctx, "tcp", l.o.Address)
	if err != nil {
		l.bindErr = fmt.Errorf("discovery: listening on %s: %w", l.o.Address, err)
		close(l.bound)
		return l.bindErr
	}

	l.addr = socket.Addr()
	close(l.bound)
	l.o.OnListen(l.addr)
	limited := connlimit.New(socket, connlimit.Options{
		Most:            l.o.MaxConnections,
		ProvingTime:     l.o.ProvingTime,
		TLS:             l.o.TLS,
		HandshakeFailed: l.handshakeFailed,
	})
	l.limited.Store(limited)

	server := &http.Server{
		Handler:           l.handler,
		ReadHeaderTimeout: l.o.ReadHeaderTimeout,
		ReadTimeout:       l.o.ReadTimeout,
		WriteTimeout:      l.o.WriteTimeout,
		IdleTimeout:       l.o.IdleTimeout,
		MaxHeaderBytes:    MaxHeaderBytes,
		ErrorLog:          log.New(logWriter{l.o.Log}, "", 0),
		ConnState:         limited.State,
		ConnContext:       limited.Context,
		// Requests do not inherit ctx, because they may finish after it has ended.
		BaseContext: func(net.Listener) context.Context {
			return context.WithValue(context.Background(), stoppingKey{}, ctx.Done())
		},
		// "OPTIONS *" goes through authentication like everything else.
		DisableGeneralOptionsHandler: true,
	}

	served := make(chan error, 1)
	go func() { served <- server.Serve(limited) }()
	select {
	case err := <-served:
		return fmt.Errorf("discovery: serving: %w", err)
	case <-ctx.Done():
	}

	err = l.drain(ctx, server, limited)
	<-served //nolint:errcheck // it only says that the server was shut down
	return err
}

type stoppingKey struct{}

// Stopping returns a channel that is closed when the Listener that accepted r begins to shut down.
// A handler that streams must then return, or it delays the shutdown. The channel is nil if r did
// not come through a Listener.
func Stopping(r *http.Request) <-chan struct{} {
	stopping, _ := r.Context().Value(stoppingKey{}).(<-chan struct{})
	return stopping
}

// handshakeFailed counts and logs a failed TLS handshake. It logs only at debug level, because any
// client can make a handshake fail.
func (l *Listener) handshakeFailed(client net.Addr, reason string, err error) {
	l.o.OnHandshakeFailure(reason)
	l.o.Log.V(1).Info("TLS handshake failed", "client", client.String(), "reason", reason, "error", err.Error())
}

// drain shuts the server down. Reaching the timeout is not an error, because a client may never
// finish its request or read its response.
func (l *Listener) drain(ctx context.Context, server *http.Server, limited *connlimit.Listener) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), l.o.ShutdownTimeout)
	defer cancel()

	err := server.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		if n := limited.Busy(); n > 0 {
			l.o.Log.Info("requests cut off by the shutdown", "requests", n)
		}
		err = server.Close()
	}

	if err != nil {
		return fmt.Errorf("discovery: shutting down: %w", err)
	}
	return nil
}

// logWriter logs the messages of net/http about single connections at debug level.
type logWriter struct{ log logr.Logger }

func (w logWriter) Write(line []byte) (int, error) {
	w.log.V(1).Info("HTTP server", "message", strings.TrimSpace(string(line)))
	return len(line), nil
}
