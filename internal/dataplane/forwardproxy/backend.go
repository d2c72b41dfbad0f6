package forwardproxy

import (
	"context"
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// Backend decides whom a Server serves and how destinations are reached. It is safe for concurrent use.
type Backend interface {
	// Admit checks the credentials of one tunnel or plain request. ok is false if there are none or they are malformed. It must
	// not block.
	Admit(username, password string, ok bool) (Route, *Failure)
}

// Route carries one tunnel or plain request. Only Count is called concurrently.
type Route interface {
	// Dial blocks until it has a connection for d, and returns soon after ctx ends.
	Dial(ctx context.Context, from Client, d Destination) (Hop, *Failure)
	// Failed says that a plain request got no usable response over the last hop, which is closed by now. It returns nil to have
	// Dial called again, which it may do only if a.Sent is false or a.Repeatable is true.
	Failed(a Attempt) *Failure
	// Relaying says that a plain request has got a response with that status, which is about to be sent to the client.
	Relaying(status int)
	// Count adds bytes that were sent to the hop and received from it.
	Count(up, down int)
	// LogValues returns further keys and values for the access log.
	LogValues() []any
	// Close ends the route. If idle is not nil, it is the hop's connection, which can carry another request and belongs to the
	// route again. Otherwise that connection is closed by now.
	Close(idle *wire.Conn)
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
}

// Hop is the next connection on the way to a destination.
type Hop struct {
	Conn *wire.Conn
	// Proxy says that the peer is an HTTP proxy, which gets plain requests in absolute form with the field Authorization.
	Proxy bool
	// Authorization and ResponseFields are header fields with their line breaks. The client gets ResponseFields with a response
	// that is not a Failure.
	Authorization, ResponseFields string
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
