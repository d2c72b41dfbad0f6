package fakecloud

import (
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Op is the operation that a request performs, independent of the cloud.
type Op string

// The operations.
const (
	OpFind     Op = "find"
	OpList     Op = "list"
	OpCreate   Op = "create"
	OpDelete   Op = "delete"
	OpFirewall Op = "change firewall"
	OpTag      Op = "change tag"
	OpKey      Op = "add SSH key"
	OpOther    Op = "other read"
)

// Refusal is a reason to reject a request. Each front end turns it into its cloud's own error.
type Refusal string

// The refusals.
const (
	Quota        Refusal = "quota"
	StockOut     Refusal = "stock-out"
	Throttled    Refusal = "throttled"
	Unauthorized Refusal = "unauthorized"
	Forbidden    Refusal = "forbidden"
	Invalid      Refusal = "invalid"
	Broken       Refusal = "broken"
	// Expired is how EC2 rejects a session token that has expired. The other clouds use Unauthorized.
	Expired Refusal = "expired"
)

// The secrets that the cloud accepts. OtherSecret belongs to another account, which is empty.
const (
	Secret        = "sentinel-secret-4c1d"
	RotatedSecret = "sentinel-rotated-90be"
	OtherSecret   = "sentinel-other-77aa"
)

// Fault is what happens to one request. The zero value is no fault.
type Fault struct {
	// Hold pauses the request until the channel is closed or the request is cancelled.
	Hold <-chan struct{}
	// Refuse rejects the request, with Message and RetryAfter if they are set.
	Refuse     Refusal
	Message    string
	RetryAfter time.Duration
	// Body replaces the response with a 200 that has this body.
	Body string
	// ErrorPage replaces the response with this status and an HTML page, as a load balancer in
	// front of the API sends.
	ErrorPage int
	// Lost applies the request and drops the response. Reset drops the request.
	Lost, Reset bool
	// ArriveAfter applies the request only after that time, and sends no response.
	ArriveAfter time.Duration
	// ShowAfter replaces Options.Show. LabelAfter delays DigitalOcean's tags further.
	ShowAfter, LabelAfter time.Duration
	// FailLate makes an accepted creation or deletion fail. With Leave, Hetzner keeps the server.
	FailLate Refusal
	Leave    bool
}

// Request is a request that the cloud received.
type Request struct {
	At time.Time
	Op Op
}

// OnRequest sets the function that chooses each request's fault. It runs without a lock, and nil
// removes it.
func (c *Cloud) OnRequest(hook func(Op) Fault) {
	defer c.lock()()
	c.hook = hook
}

// Requests returns all requests so far, including rejected ones.
func (c *Cloud) Requests() []Request {
	defer c.lock()()
	return slices.Clone(c.requests)
}

type problem struct {
	status        int
	code, message string
}

type response struct {
	status int
	body   string
}

// call is a request as a front end sees it.
type call struct {
	*http.Request
	body  string
	fault Fault
	// other is set if the request has the credentials of the other account.
	other bool
}

func (q *call) number(key string, fallback int) int {
	n, _ := strconv.Atoi(q.URL.Query().Get(key))
	return cmp.Or(n, fallback)
}

// frontend is the API of one cloud.
type frontend struct {
	contentType string
	// route returns the operation of a request and its handler, which runs with the lock held.
	route    func(c *Cloud, q *call) (Op, func() response)
	refusals map[Refusal]problem
	reject   func(q *call, p problem) response
}

type object = map[string]any

func jsonResponse(status int, body object) response {
	data, err := json.Marshal(body)
	if err != nil {
		panic(err)
	}
	return response{status, string(data)}
}

func read(r *http.Request) *call {
	q := &call{Request: r}
	if r.Body != nil {
		body, _ := io.ReadAll(r.Body) // A truncated body is rejected as invalid.
		q.body, r.Body = string(body), io.NopCloser(strings.NewReader(string(body)))
	}
	return q
}

// OpOf returns the operation of a request without handling it.
func (c *Cloud) OpOf(r *http.Request) Op {
	op, _ := c.route(read(r))
	return op
}

var errReset = errors.New("connection reset by peer")

// RoundTrip handles a request without a socket.
func (c *Cloud) RoundTrip(r *http.Request) (*http.Response, error) {
	frontend, q := c.Kind.frontend(), read(r)
	op, handle := c.route(q)

	unlock := c.lock()
	c.requests = append(c.requests, Request{c.now, op})
	hook := c.hook
	unlock()

	if hook != nil {
		q.fault = hook(op)
	}
	if q.fault.Hold != nil {
		select {
		case <-q.fault.Hold:
		case <-r.Context().Done():
		}
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}

	authorization := r.Header.Get("Authorization")
	q.other = strings.Contains(authorization, OtherSecret)
	if !q.other && !strings.Contains(authorization, Secret) && !strings.Contains(authorization, RotatedSecret) {
		q.fault = Fault{Refuse: Unauthorized}
	}

	resp, answered := c.apply(q, handle)
	if !answered {
		return nil, errReset
	}

	w := httptest.NewRecorder()
	w.Header().Set("Content-Type", frontend.contentType)
	if q.fault.ErrorPage != 0 {
		w.Header().Set("Content-Type", "text/html")
	}
	if q.fault.RetryAfter > 0 {
		w.Header().Set("Retry-After", strconv.Itoa(int(q.fault.RetryAfter.Seconds())))
	}
	w.WriteHeader(resp.status)
	w.Body.WriteString(resp.body)

	result := w.Result()
	result.Request = r
	return result, nil
}

func (c *Cloud) apply(q *call, handle func() response) (resp response, answered bool) {
	defer c.lock()()
	switch f := q.fault; {
	case f.Reset:
		return resp, false
	case f.ArriveAfter > 0:
		c.delayed = append(c.delayed, delayed{c.now.Add(f.ArriveAfter), func() { handle() }})
		slices.SortStableFunc(c.delayed, func(a, b delayed) int { return a.at.Compare(b.at) })
		return resp, false
	case f.Body != "":
		return response{http.StatusOK, f.Body}, true
	case f.ErrorPage != 0:
		return response{f.ErrorPage, "<!DOCTYPE html>\n<html><body><h1>Something went wrong</h1></body></html>"}, true
	case f.Refuse != "":
		return c.refuse(q, f.Refuse, f.Message), true
	}
	return handle(), !q.fault.Lost
}

func (c *Cloud) refuse(q *call, why Refusal, message string) response {
	frontend := c.Kind.frontend()
	p := frontend.refusals[why]
	p.message = cmp.Or(message, p.message)
	return frontend.reject(q, p)
}

// ServeHTTP handles a request from a socket.
func (c *Cloud) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	resp, err := c.RoundTrip(r)
	if err != nil {
		panic(http.ErrAbortHandler)
	}
	defer func() { _ = resp.Body.Close() }()

	maps.Copy(w.Header(), resp.Header)
	w.WriteHeader(resp.StatusCode)
	_, _ = io.Copy(w, resp.Body) // The client may have gone.
}
