package forwardproxy

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	// tlsHandshake is the first byte that a TLS client sends.
	tlsHandshake = 22
	// handshakeTimeouts is the time that a client's TLS handshake may take, as a multiple of the
	// header timeout. A client that loads its root certificates for each of many connections is
	// slow.
	handshakeTimeouts = 6
	// slowClientPolls is how many times the proxy waits for a silent client while the client's
	// tunnel cannot be relayed. Together, these waits last as long as a handshake may take.
	slowClientPolls = 5 * handshakeTimeouts
	// serverPoll is how often the proxy checks whether the server has sent data before the client.
	serverPoll = 100 * time.Millisecond
)

var (
	errServerName    = errors.New("the TLS server name is not a valid host name")
	errNestedConnect = errors.New("CONNECT is not supported inside an inspected tunnel")

	handshakeFailed = &message.Failure{
		Status: http.StatusBadRequest, Code: "client_handshake_failed",
		Text: "the client did not complete the TLS handshake; it may not trust the inspection CA",
	}
)

// inspected is the state of an inspected tunnel, inside which the proxy reads and forwards each
// request instead of relaying bytes.
type inspected struct {
	Inspection
	// to is the destination that the client connected to. No field of a request changes it.
	to message.Destination
	// tunnel is the Route that the backend returned when it admitted the client's tunnel. It stays
	// open until the connection ends.
	tunnel Route
	// handshake is how long the client's TLS handshake has taken, which is at least one round trip.
	handshake time.Duration
}

func tunnelTo(d message.Destination) *message.Request {
	return &message.Request{Method: http.MethodConnect, Destination: d}
}

// open prepares a tunnel to d, and returns the header fields for the response to the client's
// CONNECT. It connects to d at once, unless the route wants to inspect the tunnel.
func (c *conn) open(d message.Destination) ([]message.Field, next, *message.Failure) {
	req := tunnelTo(d)
	inspection, f := c.route.Inspect(c.ctx, req)
	if f != nil {
		return nil, closeNow, f
	}
	if inspection != nil {
		c.inspected = &inspected{Inspection: inspection, to: d, tunnel: c.route}
		return nil, startInspection, nil
	}

	resp, f := c.roundTrip(req)
	if f != nil {
		return nil, closeNow, f
	}
	if !strings.HasSuffix(d.Address, ":80") {
		c.server.cfg.observe(c.route, clientevent.OpenedOpaqueTunnel)
	}
	return resp.Fields, startTunnel, nil
}

// startInspection looks at what the client sends first, and terminates the client's TLS if it uses
// TLS. A tunnel that carries another protocol is relayed.
func (c *conn) startInspection() next {
	in := c.inspected
	if then, spoke := c.awaitFirstByte(); !spoke {
		return then
	}

	to := in.to
	start, err := c.sniff()
	switch {
	case err != nil:
		return closeNow
	case start == http1.Request:
		to.Inside = message.PlainTunnel
	case c.Buffered()[0] != tlsHandshake:
		return c.relayUninspected()
	default:
		to.Inside = message.TLSTunnel
		err = c.endTLS(&to)
	}

	if errors.Is(err, wire.ErrDeclined) {
		if f := in.CheckRelay(tunnelTo(to)); f != nil {
			c.denyHandshake(f)
			return closeGently
		}
		return c.relayUninspected()
	}

	if err != nil {
		if rejectsCertificate(err) {
			in.CertificateRejected()
		}
		c.server.cfg.observe(c.inspected.tunnel, clientevent.LeftAfterCertificate)
		c.answered(handshakeFailed.Status, handshakeFailed)
		return closeNow
	}

	c.clearDeadline()
	c.finish()
	in.to = to
	return serveInspected
}

// awaitFirstByte reports whether the client has sent data before the server. If not, then says what
// happens to the connection next. On ports other than 80 and 443, a silent client may be waiting
// for the server, or may only be slow. The proxy then connects, and relays the tunnel if the server
// sends data first. While the tunnel cannot be relayed, it keeps waiting for the client instead.
func (c *conn) awaitFirstByte() (then next, spoke bool) {
	if address := c.inspected.to.Address; strings.HasSuffix(address, ":443") || strings.HasSuffix(address, ":80") {
		return closeNow, c.awaitRequest()
	}

	for polls := 1; len(c.Buffered()) == 0; polls++ {
		patience := c.server.cfg.HeaderTimeout / 5
		if c.hop != nil {
			patience = serverPoll
		}
		if !c.setDeadline(patience) {
			return closeNow, false
		}

		switch err := c.Fill(); {
		case err == nil:
		case !wire.IsTimeout(err):
			return closeNow, false
		case c.hop == nil && polls < slowClientPolls && !c.inspected.CanRelay(c.inspected.to.Host):
		case c.hop == nil && c.relayUninspected() != startTunnel:
			return closeNow, false
		case c.hop.Quiet():
		case closedInSilence(c.hop):
			// The server has closed without sending anything, as a web server does that gets no first
			// byte soon. Keep waiting for the client, whose requests will get connections of their own.
			c.finish()
			return closeNow, c.setDeadline(handshakeTimeouts*c.server.cfg.HeaderTimeout) && c.Fill() == nil
		default:
			c.clearDeadline()
			return startTunnel, false
		}
	}

	if c.hop != nil {
		c.finish()
	}
	return closeNow, true
}

// closedInSilence reports without blocking whether the server has closed the connection without
// sending anything.
func closedInSilence(server *wire.Conn) bool {
	return server.PeerClosed() && len(server.Buffered()) == 0 && server.Fill() != nil
}

// sniff waits until it is clear whether the client's first bytes in the tunnel are an unencrypted
// HTTP/1 request.
func (c *conn) sniff() (http1.Start, error) {
	c.setDeadline(c.server.cfg.HeaderTimeout / 2)
	for {
		start := http1.Sniff(c.Buffered())
		if start != http1.TooShort || len(c.Buffered()) >= c.server.cfg.MaxHeaderBytes {
			return start, nil
		}

		if err := c.Fill(); wire.IsTimeout(err) {
			return http1.OtherProtocol, nil
		} else if err != nil {
			return start, err
		}
	}
}

// endTLS terminates the client's TLS. It completes the handshake, and adds what the handshake
// reveals, such as the server name, to the destination. Afterwards c.Conn is the decrypted
// connection.
func (c *conn) endTLS(to *message.Destination) error {
	c.setDeadline(handshakeTimeouts * c.server.cfg.HeaderTimeout)
	in := c.inspected
	began := c.server.cfg.Clock.Now()
	var held time.Duration
	secure, err := wire.Accept(c.Conn, func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		name := in.to.Host
		if hello.ServerName != "" {
			name = hello.ServerName
			if _, valid := ParseHost(name); !valid {
				return nil, errServerName
			}
		}

		to.ServerName = name
		mirrors := in.Mirrors(name)
		protocols := http11
		if mirrors {
			protocols = bothVersions
		}
		if !offersAny(hello, protocols) || in.Exempt(name) {
			return nil, wire.ErrDeclined
		}

		certificate, err := in.Certificate(name)
		if err != nil {
			return nil, err
		}
		if mirrors {
			to.Mirror = in.Mirror(wire.ClientHello(c.Buffered()))
		}

		held = c.holdReply(hello)
		return &tls.Config{
			Certificates: []tls.Certificate{*certificate}, NextProtos: protocols, MinVersion: tls.VersionTLS12,
			SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
		}, nil
	})
	if err == nil {
		c.Conn = secure
		in.handshake = c.server.cfg.Clock.Since(began) - held
	}
	return err
}

// rejectsCertificate reports whether the error of a handshake is the client's alert about the
// certificate. crypto/tls has no error types for alerts. The alert "unknown certificate" is left
// out, because Chromium also sends it before it ignores the error and connects again.
func rejectsCertificate(err error) bool {
	alert, ok := errors.AsType[*net.OpError](err)
	return ok && slices.Contains([]string{
		"remote error: tls: unknown certificate authority",
		"remote error: tls: bad certificate",
		"local error: tls: bad record MAC", // a client's alert, which OpenSSL does not encrypt in TLS 1.3
	}, alert.Error())
}

var http11, bothVersions = []string{"http/1.1"}, []string{http2.Protocol, "http/1.1"}

// offersAny reports whether the client can speak one of the protocols. A client that names none
// speaks HTTP/1.1.
func offersAny(hello *tls.ClientHelloInfo, protocols []string) bool {
	offered := hello.SupportedProtos
	return len(offered) == 0 || slices.ContainsFunc(protocols, func(p string) bool {
		return slices.Contains(offered, p)
	})
}

// relayUninspected connects a tunnel to its destination, to be relayed without inspection. The
// client has already been told that the tunnel is open, so a failure can only close the connection.
func (c *conn) relayUninspected() next {
	c.clearDeadline()
	c.route = c.inspected.Request()
	if _, f := c.roundTrip(tunnelTo(c.inspected.to)); f != nil {
		c.answered(f.Status, f)
		return closeNow
	}
	return startTunnel
}

// serveInspected handles the requests inside the tunnel.
func (c *conn) serveInspected() next {
	if c.Protocol() == http2.Protocol {
		return c.serveStreams()
	}
	if c.inspected.to.Inside == message.TLSTunnel && !c.awaitFirstRequest() {
		return closeNow
	}

	then := keepAlive
	for then == keepAlive {
		if !c.awaitRequest() {
			return closeNow
		}
		then = c.inspectedRequest(!http1.Complete(c.Buffered()))
	}
	return then
}

// awaitFirstRequest waits for the first request after a TLS handshake. It also reports an event,
// because the arrival of a request shows whether the client trusts the certificate.
func (c *conn) awaitFirstRequest() bool {
	if c.awaitRequest() {
		c.server.cfg.observe(c.inspected.tunnel, clientevent.AcceptedCertificate)
		return true
	}
	if c.Aborted() == nil {
		c.server.cfg.observe(c.inspected.tunnel, clientevent.LeftAfterCertificate)
	}
	return false
}

// inspectedRequest reads and serves one request inside an inspected tunnel. Unlike conn.request it
// does not authenticate, because such a request has no credentials of its own.
func (c *conn) inspectedRequest(timed bool) next {
	x := newExchange(c)
	defer x.recycle()

	if err := x.readHead(timed); err != nil {
		return x.refuseHead(err)
	}
	if timed {
		c.clearDeadline()
	}

	if x.request.Method == http.MethodConnect {
		x.request.Close = true
		return x.refuse(badRequest(errNestedConnect))
	}
	c.route = c.inspected.Request()
	return x.forwardTo(target{Destination: c.inspected.to, authority: c.inspected.to.Address, path: x.request.Target})
}

// switchProtocols passes a 101 response on to the client. The connection is relayed from then on.
func (x *exchange) switchProtocols(resp *message.Response) next {
	x.out = http1.AppendResponse(x.out[:0], &resp.Head, true)
	x.out = http1.AppendUpgrade(x.out, &resp.Head)
	x.out = append(x.out, "\r\n"...)
	x.answered(resp.Status, nil)
	if _, err := x.Write(x.out); err != nil {
		return closeNow
	}
	return startTunnel
}
