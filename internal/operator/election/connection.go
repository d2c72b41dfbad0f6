package election

import (
	"context"
	"crypto/tls"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// closeOnTimeout returns the context for one request, which may take timeout. The caller must call
// done once the request has ended. If the request has timed out, done closes its connection.
//
// A connection can die without a reset, as when a load balancer loses its state. HTTP/2 would go on
// using it until a ping fails 45 seconds later, which is longer than a term. The watches share the
// connection, so they reconnect too.
func closeOnTimeout(ctx context.Context, timeout time.Duration) (_ context.Context, done func()) {
	var used atomic.Pointer[net.Conn]
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { used.Store(&info.Conn) },
	})
	deadline := time.Now().Add(timeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)

	return ctx, func() {
		cancel()
		// Check the clock and not the context, because the client has its own timeouts of the same
		// length, which may fire first.
		if conn := used.Load(); conn != nil && !time.Now().Before(deadline) {
			closeAtOnce(*conn)
		}
	}
}

// closeAtOnce closes conn without sending the closing alert of TLS, whose write can block on a dead
// connection.
func closeAtOnce(conn net.Conn) {
	if secure, ok := conn.(*tls.Conn); ok {
		conn = secure.NetConn()
	}
	_ = conn.Close() // An error means that it is closed already.
}
