package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// ProxyError is an error response from the leased proxy itself, not from the target. The proxy
// rejected the client, could not reach the target, or is overloaded.
type ProxyError struct {
	// Status is the HTTP status of the proxy's response: 407 for wrong credentials, 502 or 504 for
	// an unreachable target, 503 for too many connections, and 403 for a target that the proxy does
	// not allow.
	Status int
	// Reason is the response's Proxy-Status header (RFC 9209), cut to 300 printable bytes. It is
	// empty if the header is missing.
	Reason string
}

// Error implements error.
func (e *ProxyError) Error() string {
	text := fmt.Sprintf("the proxy returned %d %s", e.Status, http.StatusText(e.Status))
	if e.Reason != "" {
		text += " (" + e.Reason + ")"
	}
	return text
}

// useless reports whether another proxy would do better: the fault is this proxy's, not the target's.
func (e *ProxyError) useless() bool {
	return e.Status == http.StatusProxyAuthRequired || e.Status == http.StatusServiceUnavailable
}

func proxyError(resp *http.Response) *ProxyError {
	return &ProxyError{Status: resp.StatusCode, Reason: printable(resp.Header.Get("Proxy-Status"))}
}

// checkConnect is http.Transport's OnProxyConnectResponse.
func checkConnect(_ context.Context, _ *url.URL, _ *http.Request, resp *http.Response) error {
	if resp.StatusCode != http.StatusOK {
		return proxyError(resp)
	}
	return nil
}

// dead reports whether err shows that the proxy failed, and not the target. sent is true if the
// request had obtained a connection.
func dead(req *http.Request, err error, sent bool) bool {
	if answered, ok := errors.AsType[*ProxyError](err); ok {
		return answered.useless()
	}

	var op *net.OpError
	if errors.As(err, &op) && op.Op == "proxyconnect" {
		return true
	}

	// Once a CONNECT tunnel is established, the target may be what closed the connection, so the
	// proxy is not blamed.
	return broken(err) && (!sent || req.URL.Scheme == "http")
}

// exitFailed reports whether req may have failed because of its exit, the address that a rotating
// proxy chose for the lease. The operator probes only the vendor's endpoint, so nothing else would
// end a lease whose exit has gone offline.
func exitFailed(req *http.Request, resp *http.Response, err error) bool {
	if err != nil {
		return !errors.Is(req.Context().Err(), context.Canceled)
	}
	return !tunnelled(resp) && resp.StatusCode >= http.StatusBadGateway
}

func broken(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || wasReset(err)
}

// repeatable reports whether req is idempotent by the rules of net/http, so that it may be retried
// even if it was already sent.
func repeatable(req *http.Request) bool {
	switch req.Method {
	case "", http.MethodGet, http.MethodHead, http.MethodOptions, http.MethodTrace:
		return true
	}
	return req.Header.Get("Idempotency-Key") != "" || req.Header.Get("X-Idempotency-Key") != ""
}

// rewindable reports whether the body can be read a second time.
func rewindable(req *http.Request) bool {
	return req.Body == nil || req.Body == http.NoBody || req.GetBody != nil
}
