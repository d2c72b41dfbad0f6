package cloudvm

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

// maxResponse bounds a response body, in bytes. A page of 1,000 EC2 instances has about 8 MB.
const maxResponse = 32 << 20

// exchange records what happened on the wire, because SDKs do not keep it in all of their errors.
type exchange struct {
	status     int
	retryAfter string
	unanswered bool
	// html is set for a web page, which comes from a load balancer or a proxy and not from the API.
	html bool
}

type exchangeKey struct{}

func exchangeFrom(ctx context.Context) *exchange {
	if x, ok := ctx.Value(exchangeKey{}).(*exchange); ok {
		return x
	}
	return &exchange{}
}

func newClient(next http.RoundTripper) *http.Client {
	if next == nil {
		next = &http.Transport{
			Proxy: http.ProxyFromEnvironment, ForceAttemptHTTP2: true,
			MaxIdleConnsPerHost: 8, IdleConnTimeout: 90 * time.Second, TLSHandshakeTimeout: 10 * time.Second,
		}
	}

	return &http.Client{
		Transport: tracing.Transport(transport{next}),
		// A redirect would carry the credentials elsewhere and could repeat a creation.
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

type transport struct{ next http.RoundTripper }

func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if c := CredentialsFrom(r.Context()); c.KeyID == "" {
		r = r.Clone(r.Context())
		r.Header.Set("Authorization", "Bearer "+c.Token)
	}

	x := exchangeFrom(r.Context())
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		x.unanswered = true
		return nil, err
	}

	x.status, x.retryAfter = resp.StatusCode, resp.Header.Get("Retry-After")
	x.html = strings.HasPrefix(strings.ToLower(resp.Header.Get("Content-Type")), "text/html")
	resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponse)
	return resp, nil
}

// WrappedRoundTripper lets the client close idle connections.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }
