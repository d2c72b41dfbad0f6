package forwardproxy

import (
	"context"
	"crypto/tls"
	"errors"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/message"
)

// Backend decides whom a Server serves and how destinations are reached. It is safe for concurrent use.
type Backend interface {
	// Admit checks the credentials of one tunnel or plain request. ok is false if there are none or they are malformed. It must
	// not block.
	Admit(username, password string, ok bool) (Route, *Failure)
}

// Route carries one tunnel or plain request. Only Count is called concurrently.
type Route interface {
	// Inspect is called first for a tunnel. It returns nil to have the tunnel relayed.
	Inspect(ctx context.Context, d Destination) (Inspection, *Failure)
	// Dial blocks until it has a connection for d, and returns soon after ctx ends.
	Dial(ctx context.Context, from Client, d Destination) (Hop, *Failure)
	// Failed says that a plain request got no usable response over the last hop, which is closed by now. It returns nil to have
	// Dial called again, which it may do only if a.Sent is false or a.Repeatable is true.
	Failed(a Attempt) *Failure
	// Review is told of the final response to a plain request before the client gets any of it. It may buffer the body with http1.Peek.
	Review(r Response) Review
	// Count adds bytes that were sent to the hop and received from it.
	Count(up, down int)
	// LogValues returns further keys and values for the access log.
	LogValues() []any
	// Close ends the route. If idle is not nil, it is the hop's connection, which can carry another request and belongs to the
	// route again. Otherwise that connection is closed by now.
	Close(idle *wire.Conn)
}

// Inspection serves a tunnel whose requests are handled one by one, as plain requests are. The tunnel's route stays open meanwhile.
type Inspection interface {
	// Exempt reports whether a tunnel with that TLS server name must be relayed after all.
	Exempt(serverName string) bool
	// Certificate returns what the client is shown for a host name or an address.
	Certificate(name string) (*tls.Certificate, error)
	// Request returns the route of the next request, or of the tunnel if it is relayed after all.
	Request() Route
}

// Response is a final response that has not been relayed. Head is valid only during the call, and the body is still unread.
type Response struct {
	Head *http1.Head
	Conn *wire.Conn
	// Repeatable says that the method is idempotent, the request has no body, and the client has received nothing.
	Repeatable bool
}

// Review says what becomes of a response.
type Review struct {
	// Withhold, which needs Response.Repeatable, gives the hop's connection back to the route and has Dial called again.
	Withhold bool
	// Err, which needs Response.Repeatable, says that the body has broken off. The attempt then fails as if no response had come.
	Err error
	// Fields are further header fields for the client, with their line breaks.
	Fields string
}

// Client is the connection that a request has come from.
type Client interface {
	// Left reports whether the client has closed the connection, or its sending half. It does not block, and any goroutine may call it.
	Left() bool
}

// Destination is where a client wants to go.
type Destination struct {
	// Host is a name or an address without brackets, and Address is host:port.
	Host, Address string
	// Tunnel is false for a plain HTTP request.
	Tunnel bool
	// Request is the head of a plain request, and Path its target in origin form. Both are valid until the route is closed.
	Request *message.Head
	Path    string
	// Inside says what a plain request has come through. ServerName is set for a TLSTunnel: the client's, or else Host.
	Inside     Enclosure
	ServerName string
}

// Enclosure is what a plain request has come through, and must be sent on through.
type Enclosure uint8

// The enclosures.
const (
	NoTunnel Enclosure = iota
	PlainTunnel
	TLSTunnel
)

// Hop is the next connection on the way to a destination.
type Hop struct {
	Conn *wire.Conn
	// Proxy says that the peer is an HTTP proxy, which gets plain requests in absolute form with the field Authorization.
	Proxy bool
	// Authorization and ResponseFields are header fields with their line breaks. The client gets ResponseFields with a response
	// that is not a Failure.
	Authorization, ResponseFields string
	// Explain, if set, returns an error for a response that is the proxy's own.
	Explain func(*wire.Conn, *message.Head) error
	// ResponseTimeout bounds the wait for the head of the response. With 0, only the idle timeout does.
	ResponseTimeout time.Duration
	// Withheld is a response that the client gets after all, in which case no request is sent. Conn has its body.
	Withheld *http1.Head
}

// Rejection returns an error if response is taken for the hop's own and not the destination's: that of Explain, or ErrProxyRejected.
func (h *Hop) Rejection(response *message.Head) error {
	if h.Explain != nil {
		if err := h.Explain(h.Conn, response); err != nil {
			return err
		}
	}
	if h.Proxy && (response.Status == http.StatusProxyAuthRequired || response.Status == http.StatusPaymentRequired) {
		return ErrProxyRejected
	}
	return nil
}

// Attempt describes a plain request that failed before a response was relayed.
type Attempt struct {
	Err error
	// Sent says that at least one byte of the request was sent.
	Sent bool
	// Repeatable says that the method is idempotent, the whole request is still at hand, and the site has not responded.
	Repeatable bool
}

// ErrProxyRejected is the Attempt.Err of a response with status 407 or 402 from a hop that is a proxy.
var ErrProxyRejected = errors.New("the upstream proxy rejected the credentials or asked for payment")
