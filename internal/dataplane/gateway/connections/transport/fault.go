package transport

import (
	"crypto/tls"
	"errors"
	"net"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http2"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/sitecert"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/openfiles"
)

// Fault says why a request has got no response, in terms that hold for every protocol.
type Fault struct {
	Cause    Cause
	Progress Progress
	// Reused says that the connection had been idle, as in Attempt.
	Reused bool
	// SOCKS says that the proxy speaks SOCKS5, so that whatever comes through the connection is
	// from the site.
	SOCKS bool
	// Unmirrored says that the site got the gateway's own TLS handshake instead of the client's.
	Unmirrored bool
	// Busy says that Cause is Rejected, and that the proxy has rejected the connection because of
	// its load.
	Busy bool
	// Unpaid says that Busy is set, and that the proxy has refused the tunnel with status 402.
	Unpaid bool
	// Status is the proxy's status if the cause is TunnelRefused.
	Status int
	// Marked says that the cause is TunnelRefused, and that the proxy's response satisfies IsMarked.
	Marked bool
	// Vendor is the vendor's error if the cause is Explained.
	Vendor *proxyspec.VendorError
	// vague says that a proxy has refused a tunnel without indicating that the site is the cause.
	vague bool
}

// Cause is the reason why a request has got no response.
type Cause uint8

// These are the reasons why a request can get no response.
const (
	// Closed is for a connection that could not be opened, or has ended.
	Closed Cause = iota
	TimedOut
	// Garbled is for a response that is not valid.
	Garbled
	// Rejected is for a proxy that serves no destination now, because of its credentials, its quota
	// or its load.
	Rejected
	// TunnelRefused is for a proxy that cannot or will not reach the site.
	TunnelRefused
	// Explained is for a proxy's refusal whose reason is known from its vendor's error rules.
	Explained
	// Unroutable is for a proxy that has no route to the site, such as an IPv6 exit for a site that
	// has only IPv4.
	Unroutable
	// Untrusted is for a site whose TLS certificate was not accepted.
	Untrusted
	// HandshakeFailed is for a TLS handshake with the site that has failed for a reason other than
	// a timeout or an untrusted certificate.
	HandshakeFailed
	// HandshakeTimedOut is for a TLS handshake with the site that has timed out.
	HandshakeTimedOut
	// NeedsHTTP2 is for a site that speaks only HTTP/2, but was not offered HTTP/2.
	NeedsHTTP2
	// BadRequestBody is for a request body that could not be read, which is the client's fault.
	BadRequestBody
	// Unprocessed is for a site that has refused the stream of a request whose body is no longer
	// available to be sent again.
	Unprocessed
	// NeedsHTTP1 is for a site that has refused an HTTP/2 stream and demands HTTP/1.1, when the
	// request's body is no longer available to be sent again.
	NeedsHTTP1
	// Withheld is for a request that the gateway has decided not to send. No Transport returns it.
	Withheld
	// ViaFailed is for a failure of the --via proxy, through which all other proxies are reached.
	ViaFailed
	// OutOfFiles is for a connection that the gateway could not open because of its limit on open files.
	OutOfFiles
)

// Progress says how far a request has got on its way to the site. Each value includes those before it.
type Progress uint8

// These values say how far a request has got on its way to the site.
const (
	// Dialing means that the proxy has not accepted a connection.
	Dialing Progress = iota
	Connected
	// Sent means that at least one byte of the request was sent.
	Sent
	// Answered means that the site may have sent its final response.
	Answered
)

// Unmirrored reports whether the site gets the gateway's own TLS handshake, in place of the client's.
func (a *Attempt) Unmirrored() bool { return a.key.inside == message.TLSTunnel && a.mirror == nil }

// lacksHTTP2 reports whether err shows that the site wants HTTP/2, which the attempt has not
// offered.
func (a *Attempt) lacksHTTP2(err error) bool {
	const noApplicationProtocol tls.AlertError = 120
	if a.key.inside != message.TLSTunnel || a.mayMultiplex() || a.Reused {
		return false
	}
	// crypto/tls does not export the type of an alert that it has received.
	alert, isAlert := errors.AsType[*net.OpError](err)
	return errors.Is(err, http1.ErrHTTP2) ||
		isAlert && alert.Op == "remote error" && alert.Err.Error() == noApplicationProtocol.Error()
}

func (a *Attempt) fault(err error) *Fault {
	f := &Fault{
		Progress:   a.progress,
		Reused:     a.Reused,
		SOCKS:      a.Proxy.Scheme == proxyspec.SOCKS5,
		Unmirrored: a.Unmirrored(),
	}

	refused, isRefused := errors.AsType[*upstream.RefusedError](err)
	_, handshake := errors.AsType[*handshakeError](err)
	_, untrusted := errors.AsType[*sitecert.Error](err)
	_, isVia := errors.AsType[*upstream.ViaError](err)
	f.Vendor, _ = errors.AsType[*proxyspec.VendorError](err)

	switch {
	case errors.Is(err, message.ErrRequestBody):
		f.Cause = BadRequestBody
	case errors.Is(err, http2.ErrNeedsHTTP1):
		f.Cause = NeedsHTTP1
	case errors.Is(err, http2.ErrRefused):
		f.Cause = Unprocessed
	case openfiles.AreExhausted(err):
		f.Cause = OutOfFiles
	case isVia:
		f.Cause = ViaFailed
	case f.Vendor != nil:
		f.Cause = Explained
	case a.lacksHTTP2(err):
		f.Cause = NeedsHTTP2
	case handshake && untrusted:
		f.Cause = Untrusted
	case handshake && wire.IsTimeout(err):
		f.Cause = HandshakeTimedOut
	case handshake:
		f.Cause = HandshakeFailed
	case errors.Is(err, upstream.ErrAuth), errors.Is(err, http1.ErrProxyRejected), isRefused && refused.Busy:
		f.Cause = Rejected
		f.Busy = isRefused && refused.Busy
		f.Unpaid = f.Busy && refused.Status == http.StatusPaymentRequired
	case isRefused && refused.Unroutable:
		f.Cause = Unroutable
	case isRefused:
		f.Cause = TunnelRefused
		f.Status = refused.Status
		f.vague = refused.Vague()
		if response := upstream.ResponseOf(err); response != nil {
			f.Marked = IsMarked(response)
		}
	case wire.IsTimeout(err):
		f.Cause = TimedOut
	case a.Reused && errors.Is(err, http1.ErrNoStatusLine):
		// The data is the rest of an earlier response that was longer than its announced length.
		f.Cause = Closed
	case http1.IsGarbled(err), errors.Is(err, http2.ErrProtocol):
		f.Cause = Garbled
	}
	return f
}

// ClosedWhileIdle reports whether the try has met a reused connection that its peer was just closing.
// A site that drops the connection after reading the request looks the same.
func (f *Fault) ClosedWhileIdle() bool {
	return f.Reused && (f.Cause == Closed || f.Cause == Unprocessed)
}

// IsBeforeProxy reports whether the failure lies on the gateway's side of the proxy, so that any other
// proxy would fail in the same way.
func (f *Fault) IsBeforeProxy() bool { return f.Cause == ViaFailed || f.Cause == OutOfFiles }

// IsInHandshake reports whether the tunnel was open, and the TLS handshake with the site has failed.
func (f *Fault) IsInHandshake() bool {
	return f.Cause == Untrusted || f.Cause == HandshakeFailed || f.Cause == HandshakeTimedOut ||
		f.Cause == NeedsHTTP2 && f.Progress < Sent
}

// Sign returns the way in which the try has ended, such as a timeout or a reset, on the assumption
// that the site has caused f. It is zero if the site cannot be the cause, or if the client is the
// cause.
func (f *Fault) Sign() site.Sign {
	switch {
	case f.Cause == TunnelRefused && f.Status == http.StatusGatewayTimeout,
		f.Cause == HandshakeTimedOut, f.Cause == TimedOut && f.Progress >= Connected:
		return site.Timeout
	case f.Cause == TunnelRefused && f.Status >= http.StatusInternalServerError:
		return site.NoConnection
	case f.Cause == HandshakeFailed, f.Cause == Closed && f.Progress >= Sent:
		return site.Reset
	}
	return site.Sign{}
}

// HTTPStatus returns the status with which an HTTP proxy has refused the tunnel, or 0.
func (f *Fault) HTTPStatus() int {
	if f.SOCKS {
		return 0
	}
	return f.Status
}
