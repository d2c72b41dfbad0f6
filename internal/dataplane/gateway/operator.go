package gateway

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

const (
	// callTimeout bounds a request to the operator, apart from the time that it asks to wait.
	callTimeout = 3 * time.Second
	// watchTimeout is how long a watch may be silent.
	watchTimeout     = 5 * gatewayapi.Heartbeat
	maxResponseBytes = 16 << 20
)

var errSilent = errors.New("the operator stopped sending updates")

// operator is the client of the private protocol.
type operator struct {
	url, query, authorization string
	// leases has a connection limit of its own, so that requests for leases cannot hold up the watch or a report.
	leases, control *http.Client
	calls           *callLog
}

func newOperator(o Options, id string) *operator {
	client := func(connections int) *http.Client {
		return &http.Client{
			CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
			Transport: &http.Transport{
				DialContext: (&net.Dialer{Timeout: callTimeout}).DialContext, TLSClientConfig: o.TLS, TLSHandshakeTimeout: callTimeout,
				MaxConnsPerHost: connections, MaxIdleConnsPerHost: 32, IdleConnTimeout: time.Minute,
			},
		}
	}
	return &operator{
		url: strings.TrimSuffix(o.API, "/"), query: "?id=" + id, authorization: "Bearer " + o.Token, leases: client(maxQueued + 64), control: client(4),
		calls: newCallLog(o.Clock, o.Log),
	}
}

func (o *operator) close() {
	o.leases.CloseIdleConnections()
	o.control.CloseIdleConnections()
}

// do returns the body of a successful response.
func (o *operator) do(ctx context.Context, client *http.Client, method, path string, body []byte) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, o.url+path+o.query, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Authorization", o.authorization)
	resp, err := client.Do(req)
	if err != nil {
		return nil, errors.Unwrap(err) // without the URL
	}
	if resp.StatusCode == http.StatusOK {
		return resp.Body, nil
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode == http.StatusUnauthorized {
		return nil, errors.New("the operator rejected GATEWAY_TOKEN; it must be the same for both, and the operator must support gateways")
	}
	var problem struct {
		Message string `json:"message"`
	}
	_ = json.UnmarshalRead(io.LimitReader(resp.Body, 1024), &problem)
	return nil, fmt.Errorf("the operator responded with status %d: %s", resp.StatusCode, problem.Message)
}

func (o *operator) post(ctx context.Context, client *http.Client, path string, wait time.Duration, in, out any) (err error) {
	defer func() { o.calls.note(strings.TrimPrefix(path, gatewayapi.Prefix), err) }()
	ctx, cancel := context.WithTimeout(ctx, wait+callTimeout)
	defer cancel()
	message, err := json.Marshal(in)
	if err != nil {
		return err
	}
	body, err := o.do(ctx, client, http.MethodPost, path, message)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	return json.UnmarshalRead(io.LimitReader(body, maxResponseBytes), out)
}

func (o *operator) lease(ctx context.Context, req *gatewayapi.LeaseRequest) (*gatewayapi.LeaseResponse, error) {
	var resp gatewayapi.LeaseResponse
	return &resp, o.post(ctx, o.leases, gatewayapi.LeasePath, req.Wait.Duration(), req, &resp)
}

func (o *operator) sign(ctx context.Context, publicKey []byte) ([][]byte, error) {
	var resp gatewayapi.SignResponse
	err := o.post(ctx, o.control, gatewayapi.SignPath, 0, gatewayapi.SignRequest{PublicKey: publicKey}, &resp)
	return resp.Chain, err
}

func (o *operator) pace(ctx context.Context, req *gatewayapi.PaceRequest) ([]gatewayapi.SiteTurns, error) {
	ctx, cancel := context.WithTimeout(ctx, paceTimeout)
	defer cancel()
	var resp gatewayapi.PaceResponse
	if err := o.post(ctx, o.control, gatewayapi.PacePath, 0, req, &resp); err != nil {
		return nil, err
	}
	if !resp.Answers(req) {
		return nil, errors.New("the operator's turns do not match the request")
	}
	return resp.Sites, nil
}

func (o *operator) report(ctx context.Context, r *gatewayapi.Report) (*gatewayapi.ReportResponse, error) {
	var resp gatewayapi.ReportResponse
	return &resp, o.post(ctx, o.control, gatewayapi.ReportPath, 0, r, &resp)
}

func (o *operator) recent(ctx context.Context, r *gatewayapi.RecentResponse) error {
	return o.post(ctx, o.leases, gatewayapi.RecentPath, 0, r, &struct{}{})
}

// watch passes updates to apply until the stream fails or ctx ends.
func (o *operator) watch(ctx context.Context, apply func(u *gatewayapi.Update, snapshot bool)) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	silence := time.AfterFunc(watchTimeout, func() { cancel(errSilent) }) //nolint:forbidigo // a network timeout, like those of the transport
	defer silence.Stop()
	body, err := o.do(ctx, o.control, http.MethodGet, gatewayapi.WatchPath, nil)
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	decoder := jsontext.NewDecoder(body)
	for snapshot := true; ; snapshot = false {
		var u gatewayapi.Update
		if err := json.UnmarshalDecode(decoder, &u); err != nil || u.Epoch == "" || snapshot && u.Settings == nil {
			// The decoder's error can quote a password.
			return errors.Join(errors.New("the stream of updates ended or is not valid"), context.Cause(ctx))
		}
		silence.Reset(watchTimeout)
		apply(&u, snapshot)
	}
}

// maxReconnectDelay is short because a new leader acknowledges bans without waiting for gateways that it does not know yet.
const maxReconnectDelay = 400 * time.Millisecond

// follow keeps a watch open until ctx ends.
func (g *Gateway) follow(ctx context.Context) {
	logged := ""
	for delay := 50 * time.Millisecond; ; delay = min(2*delay, maxReconnectDelay) {
		err := g.operator.watch(ctx, func(u *gatewayapi.Update, snapshot bool) {
			g.apply(u, snapshot)
			if snapshot {
				g.o.Log.Info("connected to the operator", "proxies", len(u.Proxies), "epoch", u.Epoch)
				logged, delay = "", 50*time.Millisecond
			}
		})
		g.mu.Lock()
		g.connected = false
		g.mu.Unlock()
		if ctx.Err() != nil {
			return
		}
		if err.Error() != logged {
			logged = err.Error()
			g.o.Log.Error(err, "not connected to the operator; retrying")
		}
		g.operator.close()                                     // they may lead to a replica that no longer leads
		timer := g.o.Clock.NewTimer(delay/2 + rand.N(delay/2)) //nolint:gosec // spreads reconnections
		select {
		case <-timer.C():
		case <-ctx.Done():
			timer.Stop()
		}
	}
}
