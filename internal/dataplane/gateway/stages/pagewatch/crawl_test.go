package pagewatch_test

import (
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/memory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pagewatch"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// page is a response of the mock site. It is a redirect if it has a location.
type page struct{ html, location string }

func titled(title, text string) page {
	return page{html: "<html><title>" + title + "</title><p>" + text + "</p>"}
}

// response gives each copy of the page its own ID, as defences do.
func (p page) response(path string, id int) *message.Response {
	if p.location != "" {
		location := message.Field{Name: "Location", Value: p.location + "?from=" + path}
		return &message.Response{
			Status: http.StatusFound, Fields: []message.Field{location},
			Body: &message.Buffer{},
		}
	}

	content := fmt.Appendf(nil, "%s<p>%08d</p>", p.html, id)
	head := message.Head{
		Status: http.StatusOK, Fields: []message.Field{{Name: "Content-Type", Value: "text/html"}},
		Length: int64(len(content)),
	}
	return &message.Response{Head: head, Body: &message.Buffer{Content: content}}
}

// visit is a request as the site sees it.
type visit struct {
	proxy string
	// number is the page number in the path. earlier counts the requests of the client before this one.
	number, earlier int
	hasCookie       bool
}

// filters give every request the same rejection, which can be nil.
type filters struct{ rejection *message.Failure }

func (f filters) Check(*pipeline.Request) *message.Failure { return f.rejection }

// crawl is the client before the stage, and everything behind it. The client's requests take turns
// on two exits.
type crawl struct {
	t     *testing.T
	fleet *exitstest.Fleet
	clock *clocktesting.FakeClock
	stage *pagewatch.Stage
	serve func(visit) page
	// change, unless it is nil, is applied to each request of the client.
	change func(*pipeline.Request)

	// requests counts the client's requests. otherPages counts the responses to them that were not
	// a product page.
	requests, otherPages int
	checks               []*pipeline.Request
}

func withCrawl(t *testing.T, serve func(visit) page, run func(*testing.T, *crawl)) {
	synctest.Test(t, func(t *testing.T) {
		cr := &crawl{
			t: t, fleet: exitstest.NewFleet(exitstest.Proxy("a"), exitstest.Proxy("b")),
			clock: clocktesting.NewFakeClock(time.Now()), serve: serve,
		}

		shared := func() bool { return false }
		cr.stage = pagewatch.New(pagewatch.Options{
			Sites: cr.fleet.Sites, Usage: cr.fleet.Usage,
			Memory: memory.NewBudget(memory.Limits{}, shared, cr.clock).NewCache(),
			Shared: shared, Clock: cr.clock, Log: logr.Discard(),
		}, cr)
		defer cr.stage.Stop()
		run(t, cr)
	})
}

func (cr *crawl) RoundTrip(_ context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	v := visit{
		proxy: []string{"ns/a", "ns/b"}[cr.requests%2], earlier: cr.requests,
		hasCookie: req.Find("Cookie") != nil,
	}
	v.number, _ = strconv.Atoi(strings.TrimPrefix(req.Path, "/page/"))
	isCheck := req.Reason == send.PageCheck
	if isCheck {
		v.proxy = req.From.Pin
		cr.checks = append(cr.checks, req)
	}

	served := cr.serve(v)
	if !isCheck && served != product {
		cr.otherPages++
	}

	resp := served.response(req.Path, cr.requests+len(cr.checks))
	req.LastTry = cr.fleet.Try(cr.t, v.proxy, req.Path)
	defer req.LastTry.End(exits.Conclusion{})

	governing := req.LastTry.Site()
	summary := governing.Summarize(req.Path, resp, cr.clock.Now())
	summary = governing.CheckExpected(summary, req.Request, &resp.Head, func() message.Prefix {
		return resp.Peek(int(resp.Length))
	})
	req.Classification = summary.Classification
	req.Responses = 1
	req.Received = resp.Length
	return resp, nil
}

// get returns once the check that the response may cause has ended.
func (cr *crawl) get(path string, fields ...message.Field) {
	m := &message.Request{
		Method: http.MethodGet, Fields: fields,
		Host: exitstest.Host, Address: exitstest.Address, Inside: message.TLSTunnel,
		Authority: exitstest.Host, Path: path, Client: message.NoClient{},
	}
	req := &pipeline.Request{
		Request: m, From: exitstest.Client(), SiteHost: exitstest.Host, Inspected: true, Filters: filters{},
	}
	if cr.change != nil {
		cr.change(req)
	}

	req.Traits = cr.fleet.History.Describe(exitstest.Principal, m, cr.clock.Now())
	req.Record.Begin(m.Method, m.Path, cr.clock.Now())
	resp, _ := cr.stage.RoundTrip(cr.t.Context(), req)
	cr.requests++
	resp.Body.Close()
	synctest.Wait()
}

func (cr *crawl) getPages(n int, fields ...message.Field) {
	for range n {
		cr.get(fmt.Sprint("/page/", cr.requests), fields...)
	}
}

// finding returns the zero value if the next report has none.
func (cr *crawl) finding() gatewayapi.Finding {
	var r gatewayapi.Report
	cr.stage.AddFindings(&r)
	if len(r.Findings) == 0 {
		return gatewayapi.Finding{}
	}
	return r.Findings[0]
}

func (cr *crawl) wantConclusion(want gatewayapi.Conclusion) {
	cr.t.Helper()
	if got := cr.finding(); got.Conclusion != want {
		cr.t.Errorf("after %d requests, the finding is %+v, want the conclusion %q", cr.requests, got, want)
	}
}
