package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"time"
)

// maxAnswerBytes is the size limit of a response body, unless call.maxBytes overrides it.
const maxAnswerBytes = 1 << 20

// errAnswerTooLarge means that a response body exceeded its limit. send completes the message with
// the limit of the call.
var errAnswerTooLarge = fmt.Errorf("%w: it is larger", ErrBadAnswer)

// call is one request to the API.
type call struct {
	method string
	// path is the URL path. The caller has already escaped each segment.
	path  string
	query url.Values
	body  []byte
	// key is the idempotency key, empty for none.
	key string
	// extra is added to RequestTimeout for a request that the server may take longer to serve.
	// within, if set, caps the resulting timeout.
	extra, within time.Duration
	// maxBytes replaces maxAnswerBytes if it is set.
	maxBytes int
}

// answer is an HTTP response whose body has been read completely.
type answer struct {
	status int
	header http.Header
	body   []byte
	// at is when the request was sent, and number is the request's sequence number.
	at     time.Time
	number uint64
}

// transportError means that a request got no response, so the client cannot know whether the server
// processed it.
type transportError struct{ err error }

func (e *transportError) Error() string { return "no response from the server: " + e.err.Error() }

func (e *transportError) Unwrap() error { return e.err }

// try sends one request and reads the response, whatever its status. It returns *transportError,
// errAnswerTooLarge, the TokenSource's error or the context's error.
func (c *Client) try(ctx context.Context, r call) (*answer, error) {
	return c.withToken(ctx, func(token string) (*answer, error) { return c.send(ctx, r, token) })
}

// withToken calls send with the bearer token. After a 401 it fetches the token again, and calls
// send once more if the token has changed.
func (c *Client) withToken(ctx context.Context, send func(token string) (*answer, error)) (*answer, error) {
	token, err := c.token(ctx)
	if err != nil {
		return nil, err
	}

	a, err := send(token)
	if err != nil || a.status != http.StatusUnauthorized {
		return a, err
	}
	if renewed, err := c.token(ctx); err == nil && renewed != token {
		return send(renewed)
	}
	return a, nil
}

func (c *Client) token(ctx context.Context) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.o.RequestTimeout)
	defer cancel()

	token, err := c.o.TokenSource(ctx)
	if err == nil {
		err = checkToken(token)
	}
	if err != nil {
		return "", fmt.Errorf("client: token: %w", err)
	}
	return token, nil
}

func (c *Client) send(ctx context.Context, r call, token string) (*answer, error) {
	whole := ctx
	limit := c.o.RequestTimeout + r.extra
	if r.within > 0 {
		limit = min(limit, r.within)
	}

	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()

	req, err := c.request(ctx, r, token)
	if err != nil {
		return nil, err
	}

	a := &answer{at: c.o.clock.Now(), number: c.next()}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, gaveUp(whole, err)
	}
	defer resp.Body.Close() //nolint:errcheck // an error from closing the body does not affect the response

	a.status, a.header = resp.StatusCode, resp.Header
	maxBytes := cmp.Or(r.maxBytes, maxAnswerBytes)
	a.body, err = io.ReadAll(io.LimitReader(resp.Body, int64(maxBytes)+1))
	switch {
	case err != nil:
		return nil, gaveUp(whole, err)
	case len(a.body) > maxBytes:
		return nil, fmt.Errorf("%w than %d bytes", errAnswerTooLarge, maxBytes)
	}
	return a, nil
}

func (c *Client) request(ctx context.Context, r call, token string) (*http.Request, error) {
	target := c.base.String() + r.path
	if len(r.query) > 0 {
		target += "?" + r.query.Encode()
	}

	var body io.Reader
	if r.body != nil {
		body = bytes.NewReader(r.body)
	}

	req, err := http.NewRequestWithContext(ctx, r.method, target, body)
	if err != nil {
		return nil, fmt.Errorf("client: %w", bare(err))
	}
	if r.body != nil {
		req.Header.Set("Content-Type", "application/json")
	}

	req.Header.Set("Accept", "application/json")
	if token != "" {
		req.Header.Set("Authorization", "Bearer "+token)
	}
	if r.key != "" {
		req.Header.Set("Idempotency-Key", r.key)
	}
	return req, nil
}

// gaveUp wraps the error of a failed request in a transportError. If the caller's context has
// ended, the context's error is used instead, except after a dial error, which shows that the
// request was never sent.
func gaveUp(whole context.Context, err error) error {
	if whole.Err() != nil && !dialling(err) {
		return &transportError{ended(whole)}
	}
	return &transportError{bare(err)}
}

// bare strips the *url.Error that net/http wraps around an error, because the URL may contain a
// lease ID.
func bare(err error) error {
	if wrapped, ok := errors.AsType[*url.Error](err); ok {
		return wrapped.Err
	}
	return err
}

// dialling reports whether err happened before there was a connection.
func dialling(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && op.Op == "dial"
}

// next returns the sequence number for a new request.
func (c *Client) next() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sent++
	return c.sent
}
