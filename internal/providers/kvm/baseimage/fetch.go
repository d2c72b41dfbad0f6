package baseimage

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

// maxRedirects is the longest chain of HTTP redirects that a download follows.
const maxRedirects = 10

// The errors with which the HTTP client's CheckRedirect rejects a redirect.
var (
	errRedirects = errors.New("the server redirects too often")
	errScheme    = errors.New("the server redirects to neither http nor https")
)

// newClient returns a copy of c with tracing, this package's redirect policy and no timeout. If c
// is nil, it returns a new client that keeps no idle connections.
func newClient(c *http.Client) *http.Client {
	own := http.Client{}
	if c != nil {
		own = *c
	}

	next := own.Transport
	if c == nil {
		next = newTransport()
	} else if next == nil {
		next = http.DefaultTransport
	}

	own.Transport = tracing.Transport(next)
	own.Timeout = 0 // the download's watchdog enforces the timeouts
	own.CheckRedirect = func(r *http.Request, via []*http.Request) error {
		// net/http sends the previous URL to the next server as the Referer, including any
		// signature in its query.
		r.Header.Del("Referer")
		if len(via) > maxRedirects {
			return errRedirects
		}
		if r.URL.Scheme != "http" && r.URL.Scheme != "https" {
			return errScheme
		}
		return nil
	}
	return &own
}

// newTransport returns a transport without HTTP/2. An HTTP/2 client buffers up to 4 MiB per
// download ahead of the upload to the pool, and the operator has little memory.
func newTransport() *http.Transport {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	return &http.Transport{
		Proxy:                  http.ProxyFromEnvironment,
		DialContext:            (&net.Dialer{Timeout: 30 * time.Second}).DialContext,
		TLSHandshakeTimeout:    30 * time.Second,
		DisableKeepAlives:      true,
		DisableCompression:     true,
		MaxResponseHeaderBytes: 64 << 10,
		ReadBufferSize:         32 << 10,
		Protocols:              protocols,
	}
}

// fetch sends the GET request for an image. On success, the response has a Content-Length between 1
// and limit, and the caller must close its body.
func fetch(
	ctx context.Context, client *http.Client, u *url.URL, limit int64, now time.Time,
) (*http.Response, *Failure) {
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
	if err != nil {
		return nil, refuse("the URL is not valid")
	}

	r.Header.Set("Accept-Encoding", "identity") // a response that is compressed in transit has no usable length
	r.Header.Set("User-Agent", "egress-proxies-operator")
	resp, err := client.Do(r)
	if err != nil {
		for _, refused := range []error{errRedirects, errScheme} {
			if errors.Is(err, refused) {
				return nil, refuse("%s: %v", shown(u), refused)
			}
		}
		return nil, fail(provider.ErrTransient, "%s: %s", shown(u), explain(err))
	}

	if f := judge(resp, limit, now); f != nil {
		_ = resp.Body.Close()
		f.Message = shown(u) + ": " + f.Message
		return nil, f
	}
	return resp, nil
}

// judge classifies the server's response. Permanent failures are still retried, after a long delay,
// because the server may be fixed.
//
//	200 with a length up to the limit      success
//	200 without a length, or too long      permanent
//	408, 429, 5xx                          transient, retried after the delay that the server requests
//	any other status                       permanent
func judge(resp *http.Response, limit int64, now time.Time) *Failure {
	switch code := resp.StatusCode; {
	case code == http.StatusRequestTimeout, code == http.StatusTooManyRequests, code >= 500 && code < 600:
		f := fail(provider.ErrTransient, "the server responded with status %d", code)
		f.asked = retryAfter(resp.Header.Get("Retry-After"), now)
		return f
	case code != http.StatusOK:
		return refuse("the server responded with status %d", code)
	case resp.Uncompressed || resp.ContentLength < 0:
		return refuse("the server sent no Content-Length")
	case resp.ContentLength == 0:
		return refuse("the file is empty")
	case resp.ContentLength > limit:
		return refuse("the file is %d bytes long, more than the %d allowed", resp.ContentLength, limit)
	}
	return nil
}

// retryAfter parses a Retry-After header, which holds seconds or a date. The result is between 0
// and maxBackoff.
func retryAfter(s string, now time.Time) time.Duration {
	if seconds, err := strconv.ParseUint(s, 10, 31); err == nil || errors.Is(err, strconv.ErrRange) {
		return min(time.Duration(seconds)*time.Second, maxBackoff)
	}
	at, err := http.ParseTime(s)
	if err != nil {
		return 0
	}
	return min(max(at.Sub(now), 0), maxBackoff)
}

// explain describes why a request failed or its response was cut off. It returns only text that is
// known to contain neither a URL nor anything that the server sent.
func explain(err error) string {
	var (
		dns  *net.DNSError
		cert *tls.CertificateVerificationError
		errn syscall.Errno
		op   *net.OpError
		timo net.Error
	)

	switch {
	case errors.As(err, &dns):
		return "the server's name cannot be resolved"
	case errors.As(err, &cert):
		return "the server's certificate is not trusted"
	case errors.As(err, &errn):
		return errn.Error()
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		return "the connection ended too early"
	case errors.As(err, &timo) && timo.Timeout():
		return "timed out"
	case errors.Is(err, context.Canceled):
		return "cancelled"
	case errors.As(err, &op):
		return "the connection failed (" + op.Op + ")"
	}
	return "the server's response is malformed"
}
