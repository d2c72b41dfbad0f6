package client

import (
	"context"
	"crypto/x509"
	"errors"
	"iter"
	"net/http"
	"net/url"
	"strings"
	"time"
)

// Access holds the address, credentials and CA certificate that the token's principal needs to use
// the gateway as its proxy.
type Access struct {
	// URL is the gateway's address without credentials. It is empty unless the operator has
	// --gateway-url.
	URL string
	Credentials
	// CACertificate holds the PEM certificates that a client must trust in order to use Inspect. It is
	// empty if the operator has no CA. Rely on it only if the API is reached over HTTPS or loopback.
	CACertificate string
	// Observer reports that the token may see the traffic of all principals.
	Observer bool
}

// Inspect is the parameter of ProxyURL that makes the gateway terminate the client's TLS, so that
// it can retry blocked requests.
const Inspect = "inspect"

// Mirror is like Inspect, but sites see the client's own TLS handshake and HTTP/2.
const Mirror = "mirror"

// Cache implies Inspect, and makes the gateway keep a browser's scripts, styles and fonts. It can
// be combined with Mirror.
const Cache = "cache"

// RootCAs returns the system's roots and a.CACertificate, for the tls.Config of a client that uses
// Inspect. It fails if the operator has no CA.
func (a Access) RootCAs() (*x509.CertPool, error) {
	roots, err := x509.SystemCertPool()
	if err != nil {
		return nil, err
	}
	if !roots.AppendCertsFromPEM([]byte(a.CACertificate)) {
		return nil, errors.New("client: the operator has no CA for inspection; set its --inspect-ca-cert-file and --inspect-ca-key-file")
	}
	return roots, nil
}

// Access returns the credentials for the gateway. It blocks, and retries transient failures for 10
// s. The error is ErrNotFound (if the operator serves no gateway), *APIError, ErrBadAnswer or the
// context's error.
func (c *Client) Access(ctx context.Context) (Access, error) {
	var w struct {
		URL, Username, Password, CACertificate string
		Observer                               bool
	}
	if err := c.get(ctx, "/v1/access", &w); err != nil {
		return Access{}, err
	}
	if w.Username == "" || w.Password == "" {
		return Access{}, wrong("username", "or password is missing")
	}

	return Access{
		URL:      w.URL,
		Username: w.Username, Password: NewSecret(w.Password),
		CACertificate: w.CACertificate,
		Observer:      w.Observer,
	}, nil
}

// ProxyURL returns the gateway's URL with credentials, for http.ProxyURL. Each parameter is
// Inspect, Mirror, Cache or has the form key=value, such as session=42 or country=de. It fails if
// a.URL is empty or invalid. Log the result only through its Redacted method.
func (a Access) ProxyURL(parameters ...string) (*url.URL, error) {
	if !proxyURL(a.URL) {
		return nil, errors.New("client: the gateway's URL is unknown; set --gateway-url on the operator, or Access.URL")
	}
	u, err := url.Parse(a.URL)
	if err == nil {
		u.User = url.UserPassword(strings.Join(append([]string{a.Username}, parameters...), ","), a.Password.Reveal())
	}
	return u, err
}

func (c *Client) get(ctx context.Context, path string, into any) error {
	a, err := c.do(ctx, call{method: http.MethodGet, path: path}, http.StatusOK)
	if err != nil {
		return err
	}
	return decode(a.body, into)
}

func sessionPath(id string) string { return "/v1/sessions/" + url.PathEscape(id) }

// Session returns the current lease of a session. It blocks, and retries transient failures for 10
// s. The error is ErrUnknownLease, ErrExpired, ErrProxyGone, *APIError, ErrBadAnswer or the
// context's error.
func (c *Client) Session(ctx context.Context, id string) (LeaseInfo, error) {
	var w wireLeaseInfo
	if err := c.get(ctx, sessionPath(id), &w); err != nil {
		return LeaseInfo{}, err
	}
	return w.info()
}

// ReportSession sends a report about a session's proxy. After a ban, the session's next connection
// uses another proxy or exit address. Set r.Proxy and r.Exit, because otherwise a repeated report
// of the same ban would apply to that new proxy or exit. It blocks, and retries transient
// failures for 10 s. The error is ErrUnknownLease, an error that names an invalid argument,
// *APIError or the context's error.
func (c *Client) ReportSession(ctx context.Context, id string, r Report) error {
	if namespace, name, _ := strings.Cut(r.Proxy, "/"); r.Proxy != "" && objectName(namespace, name) != nil {
		return errors.New("client: Report.Proxy must have the form namespace/name")
	}
	if r.Exit != "" && r.Proxy == "" {
		return errors.New("client: Report.Exit requires Report.Proxy")
	}
	return c.report(ctx, sessionPath(id)+"/report", r.Proxy, r)
}

// EndSession closes the connections of a session. The next use of the session ID gets a different
// proxy, if another proxy in the same tier is free. Ending an unknown session is not an error. It
// blocks, and retries transient failures for 10 s. The error is *APIError or the context's error.
func (c *Client) EndSession(ctx context.Context, id string) error {
	_, err := c.do(ctx, call{method: http.MethodDelete, path: sessionPath(id)}, http.StatusNoContent)
	return err
}

// UsageBy is what usage is grouped by.
type UsageBy string

// The values of UsageBy that Client.Usage accepts.
const (
	UsageByProxy     UsageBy = "proxy"
	UsageByPrincipal UsageBy = "principal"
	UsageByTarget    UsageBy = "target"
)

// Usage is the traffic through gateways, and the reported bans, of one proxy, principal or target.
type Usage struct {
	// Key is the proxy as namespace/name, the principal or the target.
	Key string `json:"key"`
	// Connections counts tunnels and plain requests, including the Failures.
	Connections int64 `json:"connections"`
	BytesUp     int64 `json:"bytesUp"`
	BytesDown   int64 `json:"bytesDown"`
	Failures    int64 `json:"failures"`
	Bans        int64 `json:"bans"`
	// Results is zero unless the gateway inspected some of the requests. See Inspect.
	Results UsageResults `json:"results,omitzero"`
	// Refused counts the requests that a Site resource or the token did not allow. They are not
	// included in Connections.
	Refused int64 `json:"refused,omitempty"`
}

// UsageResults counts the outcomes of the requests that the gateway inspected. See Inspect.
type UsageResults struct {
	// OK, Banned and RateLimited count each request once, by the response that its client got.
	OK          int64 `json:"ok"`
	Banned      int64 `json:"banned"`
	RateLimited int64 `json:"rateLimited"`
	// Tries counts all responses from sites, including responses to retries and to the gateway's own
	// test requests. Through a proxy with a price per request, it also counts the tries that got no
	// response from the site. BlockedTries counts the responses that were a ban or a rate limit.
	Tries        int64 `json:"tries"`
	BlockedTries int64 `json:"blockedTries"`
}

// Requests returns how many requests got a whole response from a site. It leaves out Usage.Failures.
func (r UsageResults) Requests() int64 { return r.OK + r.Blocked() }

// Blocked returns how many requests ended with a banned or rate limited response.
func (r UsageResults) Blocked() int64 { return r.Banned + r.RateLimited }

// Usage returns the totals of the last window (1 s to 24 h), sorted by key. The iterator blocks while it
// fetches each page, and stops after the first error: *APIError, ErrBadAnswer or the context's error.
func (c *Client) Usage(ctx context.Context, by UsageBy, window time.Duration) iter.Seq2[Usage, error] {
	return entries(ctx, c, "usage", maxPageSize, url.Values{"by": {string(by)}, "window": {window.String()}},
		func(u Usage) (Usage, error) { return u, nil })
}
