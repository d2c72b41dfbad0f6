// Package operatorclient is the gateway's side of the protocol in package gatewayapi.
package operatorclient

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json/v2"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// CallTimeout limits the duration of a request to the operator. If the request asks to wait in
	// the operator's queue, that wait is added to the limit.
	CallTimeout = 3 * time.Second
	// MaxQueued is how many requests for leases may wait in the operator's queue, where each of
	// them occupies a connection.
	MaxQueued = 256
	// paceTimeout limits the duration of a call to Pace, which asks when queued requests may be
	// sent.
	paceTimeout      = time.Second
	maxResponseBytes = 16 << 20
)

// Options configure a Client.
type Options struct {
	// API is the operator's URL.
	API string
	// Token is the value of GATEWAY_TOKEN, with which the gateway authenticates to the operator.
	Token string
	// TLS configures the connections to the operator if API is an https URL.
	TLS *tls.Config
	// Transport is nil outside a simulation.
	Transport http.RoundTripper
	Clock     clock.Clock
	Log       logr.Logger
}

// Client makes a gateway's calls to the operator, and is safe for concurrent use. A call blocks
// until the operator has responded, the call has timed out, or ctx ends. The Client logs and counts
// the calls that fail.
type Client struct {
	url           string
	query         string
	authorization string
	// leases is the HTTP client for lease requests. It has a connection limit of its own, so that
	// those requests cannot delay the watch or a report.
	leases  *http.Client
	control *http.Client
	calls   *callLog
	waiting waitingCalls
	// mismatch is the error of the last watch if that was a mismatchError, and otherwise nil.
	mismatch atomic.Pointer[mismatchError]
	clock    clock.Clock
	log      logr.Logger
}

// New returns a Client that identifies its gateway to the operator by a new random ID.
func New(o Options) *Client {
	client := func(connections int) *http.Client {
		return &http.Client{
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
			Transport: cmp.Or[http.RoundTripper](o.Transport, &http.Transport{
				DialContext:     (&net.Dialer{Timeout: CallTimeout}).DialContext,
				TLSClientConfig: o.TLS, TLSHandshakeTimeout: CallTimeout,
				MaxConnsPerHost: connections, MaxIdleConnsPerHost: 32, IdleConnTimeout: time.Minute,
			}),
		}
	}

	return &Client{
		url: strings.TrimSuffix(o.API, "/"), query: gatewayapi.Query(rand.Text()),
		authorization: "Bearer " + o.Token, leases: client(MaxQueued + 64), control: client(4),
		calls: newCallLog(o.Clock, o.Log), clock: o.Clock, log: o.Log,
	}
}

// FailedCalls counts the calls that have failed, by their kind. The map has an entry for every
// kind.
func (c *Client) FailedCalls() map[string]int64 { return c.calls.failures() }

// Mismatch returns a message that says which side to upgrade, if Follow cannot connect because of
// the protocol numbers. Otherwise it returns "".
func (c *Client) Mismatch() string {
	if err := c.mismatch.Load(); err != nil {
		return err.message
	}
	return ""
}

// Close closes the idle connections. The client stays usable.
func (c *Client) Close() {
	c.leases.CloseIdleConnections()
	c.control.CloseIdleConnections()
}

// send sends one request to the operator.
func (c *Client) send(ctx context.Context, client *http.Client, method, path string, body []byte) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, method, c.url+path+c.query, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}

	req.Header.Set("Authorization", c.authorization)
	resp, err := client.Do(req)
	if err != nil {
		return nil, errors.Unwrap(err) // Unwrapping removes the URL from the message.
	}
	return resp, nil
}

// do calls a route of the protocol, and returns the body of a response that checkResponse accepts.
func (c *Client) do(ctx context.Context, client *http.Client, method, path string, body []byte) (io.ReadCloser, error) {
	resp, err := c.send(ctx, client, method, path, body)
	if err != nil {
		return nil, err
	}

	if err := checkResponse(resp); err != nil {
		_ = resp.Body.Close()
		return nil, err
	}
	return resp.Body, nil
}

func (c *Client) post(
	ctx context.Context, client *http.Client, path string, wait time.Duration, in, out any,
) (err error) {
	defer func() { c.calls.note(strings.TrimPrefix(path, gatewayapi.Prefix), err) }()
	ctx, cancel := context.WithTimeout(ctx, wait+CallTimeout)
	defer cancel()

	message, err := json.Marshal(in)
	if err != nil {
		return err
	}

	body, err := c.do(ctx, client, http.MethodPost, path, message)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	return json.UnmarshalRead(io.LimitReader(body, maxResponseBytes), out)
}

// Lease asks the operator for a lease. The call fails as soon as Follow loses its watch, which is
// the stream of the operator's updates.
func (c *Client) Lease(ctx context.Context, req *gatewayapi.LeaseRequest) (*gatewayapi.LeaseResponse, error) {
	var resp gatewayapi.LeaseResponse
	err := c.waiting.run(ctx, func(ctx context.Context) error {
		return c.post(ctx, c.leases, gatewayapi.LeasePath, req.Wait.Duration(), req, &resp)
	})
	return &resp, err
}

// Sign asks for an intermediate certificate, and returns its chain.
func (c *Client) Sign(ctx context.Context, publicKey []byte) ([][]byte, error) {
	var resp gatewayapi.SignResponse
	err := c.post(ctx, c.control, gatewayapi.SignPath, 0, gatewayapi.SignRequest{PublicKey: publicKey}, &resp)
	return resp.Chain, err
}

// Pace asks the operator for turns, which say when and through which exit queued requests may be
// sent. The result has an entry for each site and line of req.
func (c *Client) Pace(ctx context.Context, req *gatewayapi.PaceRequest) ([]gatewayapi.SiteTurns, error) {
	ctx, cancel := context.WithTimeout(ctx, paceTimeout)
	defer cancel()

	var resp gatewayapi.PaceResponse
	if err := c.post(ctx, c.control, gatewayapi.PacePath, 0, req, &resp); err != nil {
		return nil, err
	}
	if !resp.Answers(req) {
		return nil, errors.New("the operator's turns do not match the request")
	}
	return resp.Sites, nil
}

// Report sends the gateway's report to the operator, and returns the operator's response.
func (c *Client) Report(ctx context.Context, r *gatewayapi.Report) (*gatewayapi.ReportResponse, error) {
	var resp gatewayapi.ReportResponse
	return &resp, c.post(ctx, c.control, gatewayapi.ReportPath, 0, r, &resp)
}

// Recent sends the operator the gateway's response to a query for recent requests.
func (c *Client) Recent(ctx context.Context, r *gatewayapi.RecentResponse) error {
	return c.post(ctx, c.leases, gatewayapi.RecentPath, 0, r, &struct{}{})
}
