package transport

import (
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
)

// Form is the way in which an HTTP proxy gets a request for an http:// URL.
type Form uint8

// These are the forms of a request.
const (
	// ClientsForm is whichever of the other two forms the client has used.
	ClientsForm Form = iota
	// Plain is a request with an absolute URL, which the proxy reads and forwards.
	Plain
	// Tunnelled is a CONNECT, followed by the request inside the tunnel.
	Tunnelled
)

// Tunnels reports whether the attempt sends req through a tunnel.
func (a *Attempt) Tunnels(req *message.Request) bool {
	if a.Form != ClientsForm {
		return a.Form == Tunnelled
	}
	return req.IsTunnel() || req.Inside != message.NoTunnel || a.Proxy.Scheme == proxyspec.SOCKS5
}

// IsSurelySites reports whether the response to req is certainly from the site and not from the
// proxy. Outside a tunnel, an error status can come from the proxy.
func (a *Attempt) IsSurelySites(req *message.Request, response *message.Head) bool {
	return a.Tunnels(req) || response.Status < http.StatusBadRequest
}

// No standard assigns the statuses in this range, and proxies use them for their own errors.
const (
	firstProxyStatus = 590
	lastProxyStatus  = 599
)

// IsProxysError reports whether an HTTP proxy has marked the response to a plain request as its
// own, because it could not reach the site.
func (a *Attempt) IsProxysError(req *message.Request, response *message.Head) bool {
	if a.IsSurelySites(req, response) || response.Status < http.StatusInternalServerError {
		return false
	}
	return response.Status >= firstProxyStatus && response.Status <= lastProxyStatus || IsMarked(response)
}

// IsMarked reports whether a response has a field with which proxies mark their own errors.
func IsMarked(response *message.Head) bool {
	status := response.Find("Proxy-Status")
	return status != nil && strings.Contains(status.Value, "error=") || response.Find("X-Squid-Error") != nil
}
