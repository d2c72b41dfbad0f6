package control_test

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/money"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/control"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
)

// call is one request to the transport.
type call struct {
	*message.Request
	attempt *transport.Attempt
	// cancelled is closed when the context of the request ends.
	cancelled <-chan struct{}
}

type responder func(call) (*message.Response, *transport.Fault)

func (f responder) RoundTrip(
	ctx context.Context, req *message.Request, a *transport.Attempt,
) (*message.Response, *transport.Fault) {
	return f(call{req, a, ctx.Done()})
}

func withStatus(status int) (*message.Response, *transport.Fault) {
	return &message.Response{Status: status, Body: &message.Buffer{}}, nil
}

// scene is a crawl that has got the page /known, and then a 403 for /secret. The zero value has a
// free exit, and a site that accepts every control request.
type scene struct {
	perGB     money.Amount
	largePage bool
	// fields are those of the rejected request.
	fields []message.Field
	// disallows says which paths robots.txt does not allow.
	disallows func(path string) bool
	respond   responder
}

type outcome struct {
	sent    []*message.Request
	verdict blocks.Verdict
	// counted is the number of control requests in the usage.
	counted int64
}

// lines returns the method and the path of each request, with * for the value of the random parameter.
func (o outcome) lines() (lines []string) {
	for _, req := range o.sent {
		path, _, random := strings.Cut(req.Path, "_=")
		if random {
			path += "_=*"
		}
		lines = append(lines, req.Method+" "+path)
	}
	return lines
}

func (o outcome) wantLines(t *testing.T, want ...string) {
	t.Helper()
	if got := o.lines(); !slices.Equal(got, want) {
		t.Errorf("the site has got %q, want %q", got, want)
	}
}

// play stops the Sender once it has done all that it can do without waiting.
func (s scene) play(t *testing.T) (o outcome) {
	synctest.Test(t, func(t *testing.T) {
		proxy := exitstest.Proxy("a")
		proxy.PerGB = s.perGB
		fleet := exitstest.NewFleet(proxy)
		recorder := responder(func(c call) (*message.Response, *transport.Fault) {
			o.sent = append(o.sent, c.Request)
			if s.respond == nil {
				return withStatus(http.StatusOK)
			}
			return s.respond(c)
		})
		sender := control.NewSender(control.Options{
			Sender: send.New(recorder, fleet.History, clock.RealClock{}), Usage: fleet.Usage,
			Timeout: 15 * time.Second, Clock: clock.RealClock{}, Log: logr.Discard(),
			Allows: func(_ string, req *message.Request) bool { return s.disallows == nil || !s.disallows(req.Path) },
		})

		served := fleet.Try(t, "", "/known")
		served.Report(&exits.Outcome{
			Kind:    exits.Inspected,
			Summary: &site.Summary{Grade: site.Served, Large: s.largePage},
		})
		served.End(exits.Conclusion{})
		rejected, suspect := fleet.Try(t, "", "/secret"), &blocks.Rejection{
			Sign: site.Sign{Outcome: site.Refused, Name: "403"},
		}
		sender.Start(rejected.End(exits.Conclusion{Suspect: suspect}), &message.Request{
			Method: http.MethodPost, Fields: s.fields, Length: 2,
			Host: exitstest.Host, Address: exitstest.Address, Inside: message.TLSTunnel,
			Authority: exitstest.Host, Path: "/secret", Body: &message.Buffer{Content: []byte("{}")},
		})
		synctest.Wait()
		sender.Stop(fleet.Manager.CutChecks)
		explanation, _ := rejected.AwaitVerdict(t.Context(), time.Now())
		o.verdict = explanation.Verdict
		o.counted = fleet.Usage.Totals().Controls
	})
	return o
}

func TestSender_KeepsTheFieldsThatDescribeTheClientAndSendsNoSecretAndNoBody(t *testing.T) {
	kept := []message.Field{
		{Name: "host", Value: exitstest.Host, Kind: message.Host},
		{Name: "User-Agent", Value: "crawler"},
		{Name: "accept-LANGUAGE", Value: "de"},
	}

	dropped := []message.Field{
		{Name: "Cookie", Value: "id=1"},
		{Name: "Authorization", Value: "Bearer 1"},
		{Name: "X-Api-Key", Value: "1"},
		{Name: "Referer", Value: "https://shop.test/?token=1"},
		{Name: "Proxy-Authorization", Value: "Basic 1", Kind: message.ProxyAuthorization},
		{Name: "Range", Value: "bytes=5-"},
		{Name: "If-None-Match", Value: `"1"`},
		{Name: "Expect", Value: "100-continue"},
		{Name: "Content-Type", Value: "application/json"},
		{Name: "Content-Length", Value: "2", Kind: message.Framing},
	}

	fields := slices.Concat(dropped, kept)
	got := scene{fields: fields}.play(t)
	if len(got.sent) != 1 {
		t.Fatalf("the site has got %q, want one request", got.lines())
	}
	if req := got.sent[0]; !slices.Equal(req.Fields, kept) || req.Body != nil ||
		req.Length != 0 || req.Address != exitstest.Address {
		t.Errorf("the control request is %+v, want one to the same server with only the fields %v", req, kept)
	}
	if !slices.Equal(fields, slices.Concat(dropped, kept)) {
		t.Errorf("the fields of the client's request have become %v", fields)
	}
}

func TestSender_SendsTheMostSimilarRequestThatRobotsTxtAllows(t *testing.T) {
	for name, c := range map[string]struct {
		disallows func(string) bool
		want      string
	}{
		"a random parameter bypasses caches": {nil, "GET /known?_=*"},
		"no parameter if queries are barred": {
			func(path string) bool { return strings.Contains(path, "?") }, "GET /known",
		},
		"the file itself if all is barred": {func(string) bool { return true }, "GET /robots.txt"},
	} {
		t.Run(name, func(t *testing.T) {
			scene{disallows: c.disallows}.play(t).wantLines(t, c.want)
		})
	}
}

func TestSender_TriesHEADFirstOnlyIfTheBodyIsCostly(t *testing.T) {
	const head, get = "HEAD /known?_=*", "GET /known?_=*"
	for name, c := range map[string]struct {
		perGB      money.Amount
		largePage  bool
		headStatus int
		want       []string
	}{
		"a free exit sends GET":                {largePage: true, want: []string{get}},
		"a small page gets GET":                {perGB: money.Unit, want: []string{get}},
		"a successful HEAD saves the GET":      {money.Unit, true, http.StatusOK, []string{head}},
		"a site without HEAD also gets GET":    {money.Unit, true, http.StatusMethodNotAllowed, []string{head, get}},
		"a refused HEAD is not the exit's ban": {money.Unit, true, http.StatusForbidden, []string{head, get}},
	} {
		t.Run(name, func(t *testing.T) {
			got := scene{perGB: c.perGB, largePage: c.largePage,
				respond: func(req call) (*message.Response, *transport.Fault) {
					if req.Method == http.MethodHead {
						return withStatus(c.headStatus)
					}
					return withStatus(http.StatusOK)
				}}.play(t)
			got.wantLines(t, c.want...)
			if got.verdict != blocks.Forbidden || got.counted != int64(len(c.want)) {
				t.Errorf("the verdict is %d and %d requests are counted, want the URL to be blamed and every request counted",
					got.verdict, got.counted)
			}
		})
	}
}

func TestSender_ReportsWhatTheControlRequestHasShown(t *testing.T) {
	for name, c := range map[string]struct {
		respond responder
		want    blocks.Verdict
	}{
		"a page blames the URL": {nil, blocks.Forbidden},
		"a refusal pauses the exit": {func(call) (*message.Response, *transport.Fault) {
			return withStatus(http.StatusForbidden)
		}, blocks.Paused},
		"an idle connection that was closed is replaced": {func(c call) (*message.Response, *transport.Fault) {
			if c.attempt.Reuse {
				return nil, &transport.Fault{Cause: transport.Closed, Progress: transport.Sent, Reused: true}
			}
			return withStatus(http.StatusOK)
		}, blocks.Forbidden},
		"a proxy that fails shows nothing": {func(call) (*message.Response, *transport.Fault) {
			return nil, &transport.Fault{Cause: transport.Rejected}
		}, blocks.Unknown},
		"a panic shows nothing": {func(call) (*message.Response, *transport.Fault) {
			panic("a bug that the site's response triggers")
		}, blocks.Unknown},
		"a request that Stop ends shows nothing": {func(c call) (*message.Response, *transport.Fault) {
			<-c.cancelled
			return nil, &transport.Fault{Cause: transport.Closed, Progress: transport.Sent}
		}, blocks.Unknown},
	} {
		t.Run(name, func(t *testing.T) {
			if got := (scene{respond: c.respond}).play(t); got.verdict != c.want {
				t.Errorf("the verdict after %q is %d, want %d", got.lines(), got.verdict, c.want)
			}
		})
	}
}

// A site that serves its scripts to a banned exit also confirms them to it.
func TestSummarize_A304ForAScriptIsStaticLikeTheScript(t *testing.T) {
	try := exitstest.NewFleet(exitstest.Proxy("a")).Try(t, "", "/")
	for destination, want := range map[string]bool{"script": true, "document": false} {
		req := &message.Request{
			Method: http.MethodGet, Fields: []message.Field{{Name: "Sec-Fetch-Dest", Value: destination}}, Path: "/a"}
		resp, _ := withStatus(http.StatusNotModified)
		if got := control.Summarize(try, &transport.Attempt{Route: try.Route()},
			req, resp, time.Now()).Static; got != want {
			t.Errorf("the 304 for a %s is static: %t, want %t", destination, got, want)
		}
	}
}
