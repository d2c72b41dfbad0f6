package retry_test

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/requestbody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/tries"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/memory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/silence"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/retry"
)

const (
	dialTimeout = 15 * time.Second
	// The replies of a trip are for the paths that begin with pagePath. Every other path is served,
	// so that control requests succeed.
	pagePath = "/page"
)

// reply is what comes of one try in place of the network.
type reply func(context.Context, *transport.Attempt) (*message.Response, *transport.Fault)

// status is a response with fields of the form "Name: value".
func status(code int, fields ...string) reply {
	return func(_ context.Context, a *transport.Attempt) (*message.Response, *transport.Fault) {
		a.Connected()
		body := []byte("<html>a page</html>")
		head := message.Head{Status: code, Length: int64(len(body)), Fields: fieldsOf(fields)}
		return &message.Response{Head: head, Body: &message.Buffer{Content: body}}, nil
	}
}

func fieldsOf(lines []string) (fields []message.Field) {
	for _, line := range lines {
		name, value, _ := strings.Cut(line, ": ")
		fields = append(fields, message.Field{Name: name, Value: value})
	}
	return fields
}

func failing(f transport.Fault) reply {
	return func(_ context.Context, a *transport.Attempt) (*message.Response, *transport.Fault) {
		if f.Progress >= transport.Sent {
			a.Connected()
		}
		fault := f
		fault.Reused = a.Reused
		return nil, &fault
	}
}

// brokenOff is a page whose connection ends within the body.
func brokenOff(ctx context.Context, a *transport.Attempt) (*message.Response, *transport.Fault) {
	resp, _ := served(ctx, a)
	resp.Body = brokenBody{resp.Body}
	return resp, nil
}

type brokenBody struct{ message.Body }

func (brokenBody) Peek(int, time.Duration) message.Prefix {
	return message.Prefix{Err: io.ErrUnexpectedEOF}
}

// overOldConnection is r over a connection that has carried an earlier request.
func (r reply) overOldConnection() reply {
	return func(ctx context.Context, a *transport.Attempt) (*message.Response, *transport.Fault) {
		a.Reused = true
		return r(ctx, a)
	}
}

// after is r once the site has had the request for so long, unless the gateway cuts the try first.
func (r reply) after(d time.Duration) reply {
	return func(ctx context.Context, a *transport.Attempt) (*message.Response, *transport.Fault) {
		a.Connected()
		a.Connected = func() {}
		select {
		case <-time.After(d):
			return r(ctx, a)
		case <-ctx.Done():
			return reset(ctx, a)
		}
	}
}

var (
	served        = status(http.StatusOK)
	reset         = failing(transport.Fault{Cause: transport.Closed, Progress: transport.Sent})
	deadProxy     = failing(transport.Fault{Cause: transport.Closed})
	refusedTunnel = failing(transport.Fault{
		Cause: transport.TunnelRefused, Progress: transport.Connected, Status: http.StatusBadGateway,
	})
)

// network gives the tries their replies in order, and repeats the last one.
type network struct {
	mu      sync.Mutex
	replies []reply
}

func (n *network) RoundTrip(
	ctx context.Context, req *message.Request, a *transport.Attempt,
) (*message.Response, *transport.Fault) {
	if a.Connected == nil {
		a.Connected = func() {}
	}
	return n.next(req.Path)(ctx, a)
}

func (n *network) next(path string) reply {
	n.mu.Lock()
	defer n.mu.Unlock()

	if !strings.HasPrefix(path, pagePath) {
		return served
	}

	next := n.replies[0]
	if len(n.replies) > 1 {
		n.replies = n.replies[1:]
	}
	return next
}

// option changes the request of a trip, which is an inspected GET inside a tunnel.
type option func(*pipeline.Request)

func outsideTunnel(r *pipeline.Request) { r.Inside = message.NoTunnel }
func pinned(r *pipeline.Request)        { r.From.Pin = exitstest.Namespace + "/a" }

// goneClient has closed its connection, which does not end the context of its request.
type goneClient struct{ message.NoClient }

func (goneClient) Left() bool { return true }

func abandoned(r *pipeline.Request) { r.Client = goneClient{} }

func uninspected(r *pipeline.Request) {
	outsideTunnel(r)
	r.Inspected = false
}

func withFields(lines ...string) option {
	return func(r *pipeline.Request) { r.Fields = append(r.Fields, fieldsOf(lines)...) }
}

func withBody(method string) option {
	return func(r *pipeline.Request) {
		r.Method = method
		r.Body = &message.Buffer{Content: []byte("q=1")}
		r.Length = 3
	}
}

// trip is one request through the whole stage, with real exits and in simulated time.
type trip struct {
	// proxies are called a, b and so on, and are tried in that order. The default is two.
	proxies []gatewayapi.Proxy
	site    site.Spec
	// hasWorked says that the site has served another page before.
	hasWorked bool
	// facts are what another gateway has learned about the site.
	facts   []gatewayapi.SiteFact
	options []option
	replies []reply
	// want has the tries as the log of requests shows them, and then what the client gets.
	want string
}

// outcome is what a trip has left.
type outcome struct {
	tries  []gatewayapi.RecentTry
	fields []message.Field
	// end is the status of the site's response, or the code of the gateway's own.
	end    string
	ending gatewayapi.Ending
	usage  []gatewayapi.Usage
}

func (o outcome) String() string {
	var words []string
	for _, try := range o.tries {
		_, proxy, _ := strings.Cut(try.Proxy, "/")
		words = append(words, proxy+" "+cmp.Or(try.Error, fmt.Sprint(try.Result, " ", try.Status)))
	}
	return strings.Join(words, ", ") + " -> " + o.end
}

var onlyProxy = []gatewayapi.Proxy{exitstest.Proxy("a")}

func proxy(name string, change func(*gatewayapi.Proxy)) gatewayapi.Proxy {
	p := exitstest.Proxy(name)
	change(&p)
	return p
}

func newStage(t testing.TB, fleet *exitstest.Fleet, replies []reply) *retry.Stage {
	now := clock.RealClock{}
	sender := send.New(&network{replies: replies}, fleet.History, now)
	controls := control.NewSender(control.Options{
		Sender: sender, Usage: fleet.Usage, Allows: func(string, *message.Request) bool { return true },
		Timeout: dialTimeout, Clock: now,
	})
	t.Cleanup(func() { controls.Stop(func() {}) })

	room := memory.NewBudget(memory.Limits{Total: 1 << 30, Optional: 1 << 30}, func() bool {
		return false
	}, now).Optional
	return retry.New(retry.Options{
		Exits: fleet.Manager, Controls: controls, Usage: fleet.Usage, Bodies: requestbody.NewStore(room, dialTimeout),
		Tries: &tries.Runner{
			Sender: sender, Controls: controls, Silence: &silence.Table{},
			Bodies: responsebody.NewStore(room, now, logr.Discard()), Clock: now,
		},
		DialTimeout: dialTimeout, CheckAfter: dialTimeout * 2 / 3, Clock: now,
	})
}

func newRequest(fleet *exitstest.Fleet, path string, options ...option) *pipeline.Request {
	req := &pipeline.Request{From: exitstest.Client(), SiteHost: exitstest.Host,
		Inspected: true, Request: &message.Request{
			Method: http.MethodGet, Authority: exitstest.Host,
			Path: path, Client: message.NoClient{},
			Host: exitstest.Host, Address: exitstest.Address, Inside: message.PlainTunnel,
		}}
	req.From.Wait = time.Minute
	for _, change := range options {
		change(req)
	}

	req.Record.Begin(req.Method, path, time.Now())
	if req.Inspected {
		req.Traits = fleet.History.Describe(exitstest.Principal, req.Request, time.Now())
	}
	return req
}

func (tr trip) run(t *testing.T) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		if tr.proxies == nil {
			tr.proxies = []gatewayapi.Proxy{exitstest.Proxy("a"), exitstest.Proxy("b")}
		}
		fleet := exitstest.NewFleet(tr.proxies...)
		fleet.SetSite(tr.site)

		for load, p := range tr.proxies { // the least loaded proxy goes first
			for range load {
				fleet.TryAt(t, "other.test", p.Name, "/")
			}
		}

		stage := newStage(t, fleet, tr.replies)
		if tr.hasWorked {
			fetch(t, stage, newRequest(fleet, "/known"))
		}

		if tr.facts != nil {
			key := fleet.Sites.Index().Find(exitstest.Namespace, exitstest.Host).Key
			told := gatewayapi.RejectingSite{
				Namespace: exitstest.Namespace, Site: key, Principal: exitstest.Principal, Facts: tr.facts,
			}
			response := &gatewayapi.ReportResponse{Gateways: 2, Rejecting: []gatewayapi.RejectingSite{told}}
			fleet.Manager.Delivered(&gatewayapi.Report{}, response, time.Now())
		}

		o = fetch(t, stage, newRequest(fleet, pagePath, tr.options...))
		var report gatewayapi.Report
		fleet.Usage.Fill(&report)
		o.usage = report.Usage
	})
	return o
}

func fetch(t *testing.T, stage *retry.Stage, req *pipeline.Request) (o outcome) {
	if resp, failed := stage.RoundTrip(t.Context(), req); failed != nil {
		o.end = failed.Code
	} else {
		o.end = fmt.Sprint(resp.Status)
		o.fields = slices.Clone(resp.Fields)
		resp.Body.Close()
	}

	var log requestlog.Log
	log.Add(exitstest.Principal, "", exitstest.Host, &req.Record, time.Now())
	o.tries = log.Search(gatewayapi.RecentQuery{}, time.Now()).Requests[0].Tries
	o.ending = req.Record.Ending
	return o
}

func checkTrips(t *testing.T, trips map[string]trip) {
	for name, tr := range trips {
		t.Run(name, func(t *testing.T) {
			if got := tr.run(t).String(); got != tr.want {
				t.Errorf("\n got %s\nwant %s", got, tr.want)
			}
		})
	}
}
