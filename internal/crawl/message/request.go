package message

import (
	"context"
	"net/http"
	"net/netip"
	"strings"
	"sync/atomic"

	"golang.org/x/net/publicsuffix"
)

// RoundTripper sends a request and returns the head of its response. Exactly one of the results is nil. It blocks until then, and
// returns soon after ctx ends, which also breaks off the response's body. The request must not change until that body is closed.
type RoundTripper interface {
	RoundTrip(ctx context.Context, req *Request) (*Response, *Failure)
}

// Request is a request on its way to a site. One with the method CONNECT asks for a tunnel, and has no fields.
type Request struct {
	Head
	Destination
	Style Style
	// Authority is the value for Host, and Path the request target for the site itself.
	Authority, Path string
	// Body is nil if there is none. Only a *Buffer or a Rewinder can be sent twice.
	Body   Body
	Client Client
	// Memo is the same for all requests on one connection of a client, and a RoundTripper may keep something in it. It is nil without a client.
	Memo *atomic.Value
	// Inform, unless it is nil, passes an interim response on to the client.
	Inform func(*Head) error
	// Window is nil unless the client has flow control for the response.
	Window Window
}

// Window is how much of a response's body a client accepts.
type Window interface {
	// Watch tells w of the window now and after each change, in place of any earlier watcher. It does not block.
	Watch(w WindowWatcher)
}

// WindowWatcher is told how many bytes a client accepts, counted from the beginning of the body. It must not block.
type WindowWatcher interface{ Granted(total int64) }

// Destination is where a client wants to go.
type Destination struct {
	// Host is a name or an address without brackets, and Address is host:port.
	Host, Address string
	// Inside says what the request has come through. ServerName is set for a TLSTunnel: the client's, or else Host.
	Inside     Enclosure
	ServerName string
	// Mirror is nil unless the site may be shown the client's own handshake.
	Mirror *Mirror
}

// Enclosure is what a request has come through, and must be sent on through.
type Enclosure uint8

// The enclosures.
const (
	NoTunnel Enclosure = iota
	PlainTunnel
	TLSTunnel
)

// Client is the connection that a request has come from. Its methods do not block, and any goroutine may call them.
type Client interface {
	// Left reports whether the client has closed the connection, or its sending half.
	Left() bool
	// Aborted returns the response that the client gets because its front end has ended the request's context, or nil.
	Aborted() *Failure
	// Suspend says that the request waits for the proxy itself, so that the connection does not count as idle until the next Touch.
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

// Upgrades reports whether r may switch to another protocol, which it can only inside a tunnel.
func (r *Request) Upgrades() bool {
	return r.Inside != NoTunnel && r.Length == 0 && r.Find("Upgrade") != nil
}

// Repeatable reports whether the method of r is safe, and all of r is at hand.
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

// BindsConnection reports whether r uses an authentication scheme whose outcome belongs to the connection. Reusing that for another
// client would hand over an identity.
func (r *Request) BindsConnection() bool {
	for i := range r.Fields {
		if f := &r.Fields[i]; f.Is("Authorization") {
			if scheme, _, _ := strings.Cut(f.Value, " "); strings.EqualFold(scheme, "NTLM") || strings.EqualFold(scheme, "Negotiate") {
				return true
			}
		}
	}
	return false
}

// IsPartOfPage reports whether a browser has sent r for a page that it has loaded.
func (r *Request) IsPartOfPage() bool {
	purpose := r.Find("Sec-Fetch-Dest")
	return purpose != nil && purpose.Value != "document"
}

// IsThirdParty reports whether a browser has sent r for a page of another site, as it does for an image, a script or a frame.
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
