package forwardproxy

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
)

// Failure is a response of the proxy itself. It must contain nothing secret, and nothing from a request that was not validated.
type Failure struct {
	Status int
	// Code is the error in Proxy-Status (RFC 9209).
	Code string
	// Text is the body, without a line break.
	Text string
	// RetryAfter is in seconds; 0 omits the field.
	RetryAfter int
	// Fields are further header fields, with their line breaks.
	Fields string
}

// Failures that backends use too.
var (
	Unauthenticated = &Failure{Status: http.StatusProxyAuthRequired, Code: "http_request_denied", Text: "proxy authentication required"}
	ProtocolError   = &Failure{Status: http.StatusBadGateway, Code: "http_protocol_error", Text: errNotRelayable.Error()}
)

var (
	clientNotAllowed = &Failure{Status: http.StatusForbidden, Code: "http_request_denied", Text: "client address not allowed"}
	tooManyClients   = &Failure{Status: http.StatusServiceUnavailable, Code: "connection_limit_reached", Text: "too many connections"}
	traceDenied      = &Failure{Status: http.StatusMethodNotAllowed, Code: "http_request_denied", Text: "TRACE is not forwarded"}
	noResponse       = &Failure{Status: http.StatusGatewayTimeout, Code: "http_response_timeout", Text: "destination did not respond"}
	shuttingDown     = &Failure{Status: http.StatusServiceUnavailable, Code: "connection_terminated", Text: "proxy is shutting down"}
	badBody          = badRequest(errors.New("request body cannot be read"))

	errNotRelayable = errors.New("destination sent a response that a proxy cannot relay")
)

func badRequest(err error) *Failure {
	f := &Failure{Status: http.StatusBadRequest, Code: "http_request_error", Text: err.Error()}
	if errors.Is(err, http1.ErrTooLarge) {
		f.Status = http.StatusRequestHeaderFieldsTooLarge
	}
	return f
}

func malformed(err error) bool {
	return errors.Is(err, http1.ErrMalformed) || errors.Is(err, http1.ErrFraming) || errors.Is(err, http1.ErrTooLarge)
}

// IsTimeout reports whether err says that a deadline has passed.
func IsTimeout(err error) bool {
	var timeout net.Error
	return errors.As(err, &timeout) && timeout.Timeout() || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, os.ErrDeadlineExceeded)
}

// Classify maps what went wrong on the way to a destination to a response.
func Classify(err error) *Failure {
	failure := func(status int, code, text string) *Failure { return &Failure{Status: status, Code: code, Text: text} }
	var dns *net.DNSError
	switch {
	case errors.Is(err, ErrDestinationRefused):
		return failure(http.StatusForbidden, "destination_ip_prohibited", "destination refused by policy")
	case malformed(err), errors.Is(err, errNotRelayable):
		return ProtocolError
	case errors.As(err, &dns) && IsTimeout(err):
		return failure(http.StatusGatewayTimeout, "dns_timeout", "timed out resolving the destination")
	case errors.As(err, &dns):
		return failure(http.StatusBadGateway, "dns_error", "destination cannot be resolved")
	case IsTimeout(err):
		return failure(http.StatusGatewayTimeout, "connection_timeout", "timed out reaching the destination")
	case errors.Is(err, syscall.ECONNREFUSED):
		return failure(http.StatusBadGateway, "connection_refused", "destination refused the connection")
	default:
		return failure(http.StatusBadGateway, "destination_unavailable", "destination cannot be reached")
	}
}

// appendFailure appends the response for f. connection is the Connection field with its line break, if any.
func (s *Server) appendFailure(b []byte, f *Failure, method, connection string) []byte {
	reason := http.StatusText(f.Status)
	if s.cfg.CodeAsReason && f != Unauthenticated {
		reason = f.Code
	}
	b = fmt.Appendf(b, "HTTP/1.1 %d %s\r\nProxy-Status: %s; error=%s\r\nContent-Type: text/plain; charset=utf-8\r\nContent-Length: %d\r\n%s",
		f.Status, reason, s.cfg.Name, f.Code, len(f.Text)+1, connection)
	switch {
	case f == Unauthenticated:
		b = fmt.Appendf(b, "Proxy-Authenticate: Basic realm=%q\r\n", s.cfg.Name)
	case f == traceDenied:
		b = append(b, "Allow: GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS, CONNECT\r\n"...)
	case f.RetryAfter > 0:
		b = fmt.Appendf(b, "Retry-After: %d\r\n", f.RetryAfter)
	}
	b = append(append(b, f.Fields...), "\r\n"...)
	if method != http.MethodHead {
		b = append(append(b, f.Text...), '\n')
	}
	return b
}
