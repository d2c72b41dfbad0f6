package forwardproxy

import (
	"context"
	"crypto/tls"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// Backend decides whom a Server serves and how destinations are reached. It is safe for concurrent use.
type Backend interface {
	// Admit checks the credentials of one tunnel or plain request. ok is false if there are none or
	// they are malformed. It must not block.
	Admit(username, password string, ok bool) (Route, *message.Failure)
}

// Route carries one tunnel or plain request.
type Route interface {
	// Inspect is the first method that is called for a tunnel. It returns an Inspection to have the
	// requests inside handled one by one, or nil to have the tunnel's bytes relayed.
	Inspect(ctx context.Context, req *message.Request) (Inspection, *message.Failure)
	// RoundTrip is called at most once. The response to a CONNECT has a Tunnel.
	message.RoundTripper
	// ChecksServerName reports whether the tunnel that RoundTrip opens may carry TLS only after
	// CheckServerName has accepted the server name. CheckServerName gets "" for a ClientHello that
	// cannot be read, and is not called for a ClientHello without a name.
	ChecksServerName() bool
	CheckServerName(name string) *message.Failure
	// Observe receives the events of an admitted client, as Config.OnEvent does. It must not block.
	Observe(clientevent.Event)
	// LogValues returns further keys and values for the access log.
	LogValues() []any
	// Close ends the route, after the body of its response was closed.
	Close()
}

// Inspection serves a tunnel whose requests are handled one by one, as plain requests are. The
// tunnel's route stays open meanwhile.
type Inspection interface {
	// Exempt reports whether a tunnel with that TLS server name is exempt from inspection, so that
	// its bytes must be relayed instead.
	Exempt(serverName string) bool
	// CheckRelay is called before a TLS tunnel is relayed instead of inspected, but not for a
	// tunnel with another protocol. It returns the reason to forbid relaying, or nil. The tunnel's
	// server name is already set in the request.
	CheckRelay(tunnel *message.Request) *message.Failure
	// CanRelay reports whether an uninspected tunnel to host is worth trying. It is false while
	// only inspected requests could reach host.
	CanRelay(host string) bool
	// Certificate returns the certificate that the client is shown for a host name or an address.
	Certificate(name string) (*tls.Certificate, error)
	// CertificateRejected is called if the client has certainly rejected the certificate that the
	// proxy showed it. The call precedes the event LeftAfterCertificate. It must not block.
	CertificateRejected()
	// Request returns the route for the next request inside the tunnel, or for the tunnel itself if
	// it turns out to be relayed without inspection.
	Request() Route
	// Mirrors reports whether the site of that name must see a copy of the client's own handshake.
	Mirrors(serverName string) bool
	// Mirror records the client's ClientHello, so that a copy of it can be sent to the site. It is
	// called after Mirrors has returned true. hello can be nil.
	Mirror(hello []byte) *message.Mirror
	// Stream returns the route of an HTTP/2 request. Unlike with Request, a tunnel can have several
	// such routes at once. It must not block.
	Stream() (Route, *message.Failure)
	// UploadMemory returns the memory account that is charged for the request bodies that the
	// tunnel's streams buffer.
	UploadMemory() fair.Account
}
