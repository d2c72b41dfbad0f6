package message

import (
	"context"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"

	"golang.org/x/net/publicsuffix"
)

// RoundTripper sends a request and returns the head of its response. Exactly one of the results is
// nil. RoundTrip blocks until the head arrives, and returns soon after ctx ends, which also aborts
// the response's body. The request must not change until that body is closed.
type RoundTripper interface {
	RoundTrip(ctx context.Context, req *Request) (*Response, *Failure)
}

// Request is a request on its way to a site. One with the method CONNECT asks for a tunnel, and has
// no fields.
type Request struct {
	Head
	Destination
	Style Style
	// Authority is the value for the Host field.
	Authority string
	// Path is the request target to send to the site itself.
	Path string
	// Body is nil if the request has no body. Only a *Buffer or a Rewinder can be sent twice.
	Body   Body
	Client Client
	// Memo is shared by all requests on one client connection, and a RoundTripper may keep its own
	// state in it. It is nil for a request without a client.
	Memo *atomic.Value
	// Inform, unless it is nil, passes an interim response on to the client.
	Inform func(*Head) error
	// Window is the client's flow-control window for the response. It is nil if the client has no
	// flow control.
	Window Window
}

// Window is a client's flow-control window: how much of a response's body the client accepts.
type Window interface {
	// Watch reports the window to w now and after each change. w replaces any earlier watcher.
	// Watch does not block.
	Watch(w WindowWatcher)
}

// WindowWatcher is told how many bytes a client accepts, counted from the beginning of the body. It
// must not block.
type WindowWatcher interface{ Granted(total int64) }

// Destination is where a client wants to go.
type Destination struct {
	// Host is a name or an address without brackets.
	Host string
	// Address is host:port.
	Address string
	// Inside says which kind of tunnel the request has come through.
	Inside Enclosure
	// ServerName is set if the request has come through a TLSTunnel. It is the server name in the
	// client's TLS handshake, or Host if the handshake had none.
	ServerName string
	// Mirror describes the client's own TLS handshake. It is nil unless that handshake may be
	// reproduced toward the site.
	Mirror *Mirror
}

// Enclosure is the kind of tunnel, if any, that a request has come through.
type Enclosure uint8

// These are the kinds of tunnel that can enclose a request.
const (
	NoTunnel Enclosure = iota
	PlainTunnel
	TLSTunnel
)

// Client is the connection that a request has come from. Its methods do not block, and any
// goroutine may call them.
type Client interface {
	// Left reports whether the client has closed the connection, or its sending half.
	Left() bool
	// Aborted returns the error response for the client if the server that handles its connection
	// has ended the request's context, and otherwise nil.
	Aborted() *Failure
	// Suspend says that the request is waiting for the proxy itself, so that the connection does
	// not count as idle until the next Touch.
	Suspend()
	// Touch says that the request has made progress.
	Touch()
}

// NoClient is the Client of a request that the proxy sends on its own.
type NoClient struct{}

// Left implements Client.
func (NoClient) Left() bool { return false }

// Aborted implements Client.
func (NoClient) Aborted() *Failure { return nil }

// Suspend implements Client.
func (NoClient) Suspend() {}

// Touch implements Client.
func (NoClient) Touch() {}

// IsTunnel reports whether r asks for a tunnel.
func (r *Request) IsTunnel() bool { return r.Method == http.MethodConnect }

// Upgrades reports whether r may switch to another protocol, which is possible only inside a
// tunnel.
func (r *Request) Upgrades() bool {
	return r.Inside != NoTunnel && r.Length == 0 && r.Find("Upgrade") != nil
}

// Repeatable reports whether r can safely be sent again, because its method is safe and any body is
// in memory.
func (r *Request) Repeatable() bool {
	safe := r.Method == http.MethodGet || r.Method == http.MethodHead || r.Method == http.MethodOptions
	return safe && r.IsWhole()
}

// IsWhole reports whether r has no body, or one that is in memory.
func (r *Request) IsWhole() bool {
	_, buffered := r.Body.(*Buffer)
	return r.Body == nil || buffered
}

// Rewind reports whether r can be sent again, after a site has refused it and its body was closed.
func (r *Request) Rewind() bool {
	if body, is := r.Body.(Rewinder); is {
		return body.Rewind()
	}
	return r.IsWhole()
}

// BindsConnection reports whether r uses an authentication scheme whose outcome belongs to the
// connection. Reusing such a connection for another client would give that client the first
// client's identity.
func (r *Request) BindsConnection() bool {
	for i := range r.Fields {
		if f := &r.Fields[i]; f.Is("Authorization") {
			if scheme, _, _ := strings.Cut(f.Value, " "); strings.EqualFold(scheme, "NTLM") ||
				strings.EqualFold(scheme, "Negotiate") {
				return true
			}
		}
	}
	return false
}

// IsPartOfPage reports whether a browser has sent r to fetch a resource for a page that it has
// loaded, and not to load a page itself.
func (r *Request) IsPartOfPage() bool {
	purpose := r.Find("Sec-Fetch-Dest")
	return purpose != nil && purpose.Value != "document"
}

// IsThirdParty reports whether a browser has sent r for a page of another site, as it does for an
// image, a script or a frame.
func (r *Request) IsThirdParty() bool {
	if from := r.Find("Sec-Fetch-Site"); from == nil || from.Value != "cross-site" {
		return false
	}
	purpose := r.Find("Sec-Fetch-Dest")
	return purpose == nil || purpose.Value != "document"
}

// CanonicalHost returns the spelling of host under which all state about it is kept.
func CanonicalHost(host string) string {
	if strings.Contains(host, ":") {
		if a, err := netip.ParseAddr(host); err == nil {
			return a.Unmap().String()
		}
	}
	return strings.ToLower(strings.TrimSuffix(host, "."))
}

// RegisteredDomain returns the widest domain that host can set a cookie for.
func RegisteredDomain(host string) string {
	if _, err := netip.ParseAddr(host); err == nil {
		return host
	}
	if domain, err := publicsuffix.EffectiveTLDPlusOne(host); err == nil {
		return domain
	}
	return host
}
