package forwardproxy

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const established = "HTTP/1.1 200 Connection established\r\n"

// connect opens a tunnel. Bytes that the client has sent early stay in its buffer until the tunnel
// is open.
func (x *exchange) connect() next {
	// After a rejected CONNECT, bytes that the client has sent early must not be read as a request
	// (RFC 9931).
	x.request.Close = true
	d, ok := destination(x.request.Target, "")
	if !ok {
		return x.refuse(badRequest(errConnectTarget))
	}

	x.rec.method, x.rec.destination = http.MethodConnect, d.Address
	// Content of a CONNECT has no meaning (RFC 9110 §9.3.6); if it were taken for the tunnel's
	// first bytes, two hops could disagree on where the tunnel begins.
	if x.request.Length != 0 {
		return x.refuse(badRequest(errConnectContent))
	}

	wire.GrowStack() // the gateway's handling of the request needs a large stack
	fields, then, f := x.open(d)
	if f != nil {
		return x.refuse(f)
	}

	x.answered(http.StatusOK, nil)
	x.out = append(x.out[:0], established...)
	for i := range fields {
		x.out = fields[i].Append(x.out)
	}
	x.out = append(x.out, "\r\n"...)
	if _, err := x.Write(x.out); err != nil {
		return closeNow
	}
	return then
}

// tunnel relays both directions until both have ended, and then closes the connection. It uses new
// goroutines because the stack of the calling goroutine has grown, and an idle tunnel would keep
// that stack.
func (c *conn) tunnel() {
	c.directions.Store(2)
	hop := c.hop
	if c.route.ChecksServerName() {
		go c.pumpAfterHello(hop)
	} else {
		go c.pump(hop, c.Conn, (*tunnelUp)(c))
	}
	go c.pump(c.Conn, hop, (*tunnelDown)(c))
}

// pump copies one direction of a tunnel. When src ends, it half-closes dst.
func (c *conn) pump(dst, src *wire.Conn, m wire.Meter) {
	c.endDirection(dst, src, wire.Copy(dst, src, wire.All, m))
}

func (c *conn) endDirection(dst, src *wire.Conn, err error) {
	switch {
	case c.directions.Load() == 1:
		// The other direction of the tunnel has ended already, so no half-close is needed. Closing
		// the connection below tells dst that the data has ended.
	case err == nil && dst.CloseWrite():
		if dst == c.Conn {
			c.idle.shorten(c.server.cfg.HalfClosedTimeout)
		}
	case wire.IsWriteError(err):
		// dst may have sent its last bytes before it closed, and the other direction still delivers them
	default:
		dst.Cut()
		src.Cut()
	}

	if c.directions.Add(-1) == 0 {
		c.close(closeNow)
	}
}

// These types are views of a conn that implement wire.Meter, one for each direction of a tunnel.
type (
	tunnelUp   conn
	tunnelDown conn
)

// Moved implements wire.Meter.
func (m *tunnelUp) Moved(n int) {
	(*sent)(m).Moved(n)
	if m.tunnelMeter != nil {
		m.tunnelMeter.Moved(n, 0)
	}
}

// Moved implements wire.Meter.
func (m *tunnelDown) Moved(n int) {
	(*received)(m).Moved(n)
	if m.tunnelMeter != nil {
		m.tunnelMeter.Moved(0, n)
	}
}
