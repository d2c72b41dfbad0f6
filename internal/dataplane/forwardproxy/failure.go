package forwardproxy

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/errno"
)

// Unauthenticated asks the client for credentials.
var Unauthenticated = &message.Failure{
	Status: http.StatusProxyAuthRequired,
	Code:   "http_request_denied",
	Text:   "proxy authentication required",
}

var (
	clientNotAllowed = &message.Failure{
		Status: http.StatusForbidden,
		Code:   "http_request_denied",
		Text:   "client address not allowed",
	}
	tooManyClients = &message.Failure{
		Status: http.StatusServiceUnavailable,
		Code:   "connection_limit_reached",
		Text:   "too many connections",
	}
	traceDenied = &message.Failure{
		Status: http.StatusMethodNotAllowed,
		Code:   "http_request_denied",
		Text:   "TRACE is not forwarded",
	}
	noResponse = &message.Failure{
		Status: http.StatusGatewayTimeout,
		Code:   "http_response_timeout",
		Text:   "destination did not respond",
	}
	shuttingDown = &message.Failure{
		Status: http.StatusServiceUnavailable,
		Code:   "connection_terminated",
		Text:   "proxy is shutting down",
	}
)

func badRequest(err error) *message.Failure {
	f := &message.Failure{Status: http.StatusBadRequest, Code: "http_request_error", Text: err.Error()}
	if errors.Is(err, http1.ErrTooLarge) {
		f.Status = http.StatusRequestHeaderFieldsTooLarge
	}
	return f
}

// Classify maps what went wrong on the way to a destination to a response.
func Classify(err error) *message.Failure {
	failure := func(status int, code, text string) *message.Failure {
		return &message.Failure{Status: status, Code: code, Text: text}
	}
	var dns *net.DNSError
	switch {
	case errors.Is(err, ErrDestinationRefused):
		return failure(http.StatusForbidden, "destination_ip_prohibited", "destination refused by policy")
	case errors.Is(err, message.ErrRequestBody):
		return message.BadBody
	case http1.IsGarbled(err):
		return message.ProtocolError
	case errors.Is(err, errOtherFamily), errno.Of(err) == syscall.ENETUNREACH:
		return message.Unroutable
	case errors.As(err, &dns) && wire.IsTimeout(err):
		return failure(http.StatusGatewayTimeout, "dns_timeout", "timed out resolving the destination")
	case errors.As(err, &dns):
		return failure(http.StatusBadGateway, "dns_error", "destination cannot be resolved")
	case wire.IsTimeout(err):
		return failure(http.StatusGatewayTimeout, "connection_timeout", "timed out reaching the destination")
	case errno.Of(err) == syscall.ECONNREFUSED:
		return failure(http.StatusBadGateway, "connection_refused", "destination refused the connection")
	default:
		return failure(http.StatusBadGateway, "destination_unavailable", "destination cannot be reached")
	}
}

// appendFailure appends the response for f. connection is the Connection field with its line break,
// if any.
func (s *Server) appendFailure(b []byte, f *message.Failure, method, connection string) []byte {
	reason := http.StatusText(f.Status)
	if s.cfg.CodeAsReason && f != Unauthenticated {
		reason = f.Code
	}

	b = fmt.Appendf(b,
		"HTTP/1.1 %d %s\r\nProxy-Status: %s; error=%s\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\n%s",
		f.Status, reason, s.cfg.Name, f.Code, len(f.Text)+1, connection)
	switch {
	case f == Unauthenticated:
		b = fmt.Appendf(b, "Proxy-Authenticate: Basic realm=%q\r\n", s.cfg.Name)
	case f == traceDenied:
		b = append(b, "Allow: GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS, CONNECT\r\n"...)
	case f.RetryAfter > 0:
		b = fmt.Appendf(b, "Retry-After: %d\r\n", f.RetryAfter)
	}

	for i := range f.Fields {
		b = f.Fields[i].Append(b)
	}
	b = append(b, "\r\n"...)
	if method != http.MethodHead {
		b = append(append(b, f.Text...), '\n')
	}
	return b
}
