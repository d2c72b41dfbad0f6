package upstream

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// These constants bound a proxy's response to CONNECT: the size of its head, and the number of 1xx
// responses before it.
const (
	MaxHeaderBytes = 64 << 10
	MaxInterim     = 5
)

// These are errors that Tunnel returns when a proxy does not open the tunnel.
var (
	ErrAuth    = errors.New("the proxy rejected the credentials")
	ErrInterim = errors.New("too many 1xx responses")
)

// RefusedError says that the proxy responded, but opened no tunnel.
type RefusedError struct {
	// Status is the HTTP status, or the HTTP status that is closest to a SOCKS5 reply.
	Status int
	// Reply names the SOCKS5 reply. It is empty for HTTP.
	Reply string
	// Busy says that the proxy itself cannot serve now, whatever the destination.
	Busy bool
	// Unroutable says that the proxy has no route to the destination, which another proxy may have.
	Unroutable bool
}

func (e *RefusedError) Error() string {
	if e.Reply != "" {
		return "the proxy replied: " + e.Reply
	}
	return fmt.Sprintf("the proxy responded with status %d", e.Status)
}

// Vague reports whether the refusal leaves it unclear whether the proxy has tried to reach the site
// at all. Proxies with too many connections send 403, 503 and other statuses.
func (e *RefusedError) Vague() bool {
	return e.Status != http.StatusBadGateway && e.Status != http.StatusGatewayTimeout ||
		*e == socksReplies[replyGeneralFailure]
}

// responseError keeps the response to CONNECT with the error that it has caused.
type responseError struct {
	error
	// response is a pointer, so that no format of package fmt prints its fields.
	response *message.Head
}

func (e *responseError) Unwrap() error { return e.error }

// ResponseOf returns the HTTP response behind an ErrAuth or a *RefusedError of Tunnel, and otherwise
// nil. It can repeat the proxy's credentials.
func ResponseOf(err error) *message.Head {
	if e, ok := errors.AsType[*responseError](err); ok {
		return e.response
	}
	return nil
}

// Tunnel asks the proxy on c for a tunnel to address, which is host:port. It blocks until the proxy
// responds or c's deadline passes. Afterwards, c is the tunnel. fields are further header fields
// for CONNECT, each with its line break.
//
// Errors: *proxyspec.VendorError, ErrAuth, *RefusedError, ErrInterim, ErrNotSOCKS, ErrTooLong,
// those of package http1, and the connection's.
func Tunnel(c *wire.Conn, p *proxyspec.Proxy, address, fields string) error {
	if p.Scheme == proxyspec.SOCKS5 {
		return explainSOCKS(p, socksTunnel(c, p, address))
	}
	if _, err := c.Write([]byte("CONNECT " + address + " HTTP/1.1\r\nHost: " +
		address + "\r\n" + fields + p.Authorization() + "\r\n")); err != nil {
		return err
	}

	var h http1.Head
	left := MaxHeaderBytes
	for range MaxInterim + 1 {
		if err := h.ReadResponse(c, http.MethodConnect, left); err != nil {
			return err
		}

		left -= h.Size
		if h.Status/100 == 2 {
			return nil
		}
		if !h.Interim() {
			return refusal(c, p, &h.Head)
		}
	}
	return ErrInterim
}

// refusal returns the error for a final response to CONNECT that has opened no tunnel.
func refusal(c *wire.Conn, p *proxyspec.Proxy, h *message.Head) error {
	if err := p.ExplainOwn(h, ErrorBody(c, h)); err != nil {
		return err
	}
	if h.Status == http.StatusProxyAuthRequired {
		return &responseError{ErrAuth, h}
	}
	busy := h.Status == http.StatusPaymentRequired || h.Status == http.StatusTooManyRequests || SaysFull(h)
	return &responseError{&RefusedError{Status: h.Status, Busy: busy, Unroutable: SaysUnroutable(h)}, h}
}

// SaysFull reports whether a proxy has marked an error response as its own, because it has too many
// connections (RFC 9209).
func SaysFull(response *message.Head) bool { return says(response, "connection_limit_reached") }

// SaysUnroutable reports whether a proxy has marked an error response as its own, because it has no
// route to the destination.
func SaysUnroutable(response *message.Head) bool { return says(response, message.Unroutable.Code) }

// SaysUnresolved reports whether a proxy has marked an error response as its own, because it could
// not resolve the destination's name.
func SaysUnresolved(response *message.Head) bool {
	squid := response.Find("X-Squid-Error")
	return says(response, "dns_error") || squid != nil && strings.HasPrefix(squid.Value, "ERR_DNS_FAIL")
}

func says(response *message.Head, code string) bool {
	return slices.ContainsFunc(response.Fields, func(f message.Field) bool {
		return f.Is("Proxy-Status") && strings.Contains(f.Value, code)
	})
}
