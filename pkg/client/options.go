package client

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// DefaultRequestTimeout is Options.RequestTimeout when that is 0.
const DefaultRequestTimeout = 10 * time.Second

const (
	minRequestTimeout = 50 * time.Millisecond
	maxRequestTimeout = 5 * time.Minute
)

// Options configure a Client.
type Options struct {
	// BaseURL is the address of the API, such as http://egress-proxies-operator.system:8090. It is
	// required and must use http or https. A path is used as a prefix. User info, a query and a
	// fragment are rejected.
	BaseURL string
	// Token is the bearer token. If neither Token nor TokenSource is set, no token is sent. The
	// server must then allow anonymous access, and it returns no proxy credentials.
	Token string
	// TokenSource returns the bearer token for every request, see TokenFile. At most one of Token
	// and TokenSource is set.
	TokenSource TokenSource
	// HTTPClient sends the requests. If it is nil, the client creates an HTTP client that connects
	// directly and ignores HTTP_PROXY. Otherwise a copy is used that follows no redirects, because
	// the API has none, and that has no Timeout, because a request that waits for a proxy takes up
	// to 30 s longer than others. RequestTimeout limits all requests instead.
	HTTPClient *http.Client
	// RequestTimeout limits each HTTP request, excluding the time that the server was asked to wait
	// for a free proxy. It must be between 50 ms and 5 minutes, and 0 means 10 s.
	RequestTimeout time.Duration
	// Logger receives lost leases and failed renewals at level Warn, and retries at level Debug. No
	// token, password or lease ID is logged. If it is nil, nothing is logged.
	Logger *slog.Logger

	clock clock
}

// Format implements fmt.Formatter: it shows BaseURL and nothing else, so that no token gets into a log.
func (o Options) Format(f fmt.State, _ rune) {
	_, _ = fmt.Fprintf(f, "client.Options{BaseURL:%s}", redactURL(o.BaseURL))
}

// LogValue implements slog.LogValuer, like Format.
func (o Options) LogValue() slog.Value { return slog.StringValue(fmt.Sprint(o)) }

func redactURL(raw string) string {
	u, err := url.Parse(raw)
	if err != nil {
		return redacted
	}
	return u.Redacted()
}

// complete validates o and fills in the defaults. It returns the parsed BaseURL.
func (o *Options) complete() (*url.URL, error) {
	base, err := baseURL(o.BaseURL)
	if err != nil {
		return nil, err
	}
	if o.Token != "" && o.TokenSource != nil {
		return nil, errors.New("client: only one of Token and TokenSource may be set")
	}
	if err := checkToken(o.Token); err != nil {
		return nil, fmt.Errorf("client: Token: %w", err)
	}

	if o.TokenSource == nil {
		token := o.Token
		o.TokenSource = func(context.Context) (string, error) { return token, nil }
	}

	if o.RequestTimeout == 0 {
		o.RequestTimeout = DefaultRequestTimeout
	}
	if o.RequestTimeout < minRequestTimeout || o.RequestTimeout > maxRequestTimeout {
		return nil, fmt.Errorf("client: RequestTimeout %v is not within %v and %v",
			o.RequestTimeout, minRequestTimeout, maxRequestTimeout)
	}

	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.clock == nil {
		o.clock = wallClock{}
	}
	return base, nil
}

// baseURL parses and validates Options.BaseURL. Its errors do not quote the value, because the
// value may contain a password.
func baseURL(raw string) (*url.URL, error) {
	base, err := url.Parse(raw)
	switch {
	case raw == "":
		return nil, errors.New("client: BaseURL is required")
	case err != nil:
		return nil, errors.New("client: BaseURL is not a URL")
	case base.Scheme != "http" && base.Scheme != "https":
		return nil, errors.New("client: BaseURL must begin with http:// or https://")
	case base.Hostname() == "":
		return nil, errors.New("client: BaseURL has no host")
	case base.User != nil:
		return nil, errors.New("client: BaseURL must not contain a user or password, use Token")
	case base.RawQuery != "" || base.ForceQuery || base.Fragment != "":
		return nil, errors.New("client: BaseURL must not have a query or fragment")
	}

	base.Path, base.RawPath = strings.TrimRight(base.Path, "/"), ""
	return base, nil
}

// httpClient returns a copy of given, or a new HTTP client if given is nil. own is true for a new
// client, whose connections Close may close.
func httpClient(given *http.Client) (hc *http.Client, own bool) {
	if given != nil {
		c := *given
		hc = &c
	} else {
		own = true
		hc = &http.Client{Transport: &http.Transport{
			DialContext:         (&net.Dialer{Timeout: 5 * time.Second, KeepAlive: 15 * time.Second}).DialContext,
			TLSHandshakeTimeout: 5 * time.Second,
			ForceAttemptHTTP2:   true,
			MaxIdleConnsPerHost: 32,
			IdleConnTimeout:     time.Minute, // the server closes idle connections after two minutes
			// Responses are small, and a compressed response could expand beyond the size limit.
			DisableCompression:     true,
			MaxResponseHeaderBytes: 64 << 10,
		}}
	}

	hc.Timeout = 0
	hc.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	return hc, own
}
