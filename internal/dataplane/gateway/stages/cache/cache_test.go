package cache_test

import (
	"context"
	"fmt"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/cache"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

const (
	size  = 1 << 20
	fresh = "Cache-Control: max-age=600"
)

// rig is a cache in front of a function that stands for the exits and the site. The tests over
// sockets are in package gateway.
type rig struct {
	stage *cache.Stage
	try   *exits.Try
	// respond is given the number of the fetch, and returns nil for a failure.
	respond func(fetch int64) *message.Response
	// site, unless it is nil, responds in place of respond.
	site    func(*pipeline.Request) *message.Response
	fetches atomic.Int64
	refusal atomic.Pointer[message.Failure]
}

func newRig(t testing.TB, c clock.Clock, respond func(fetch int64) *message.Response) *rig {
	fleet := exitstest.NewFleet(exitstest.Proxy("a"))
	r := &rig{try: fleet.Try(t, "", "/"), respond: respond}
	r.stage = cache.New(cache.Options{
		Size: size, Usage: fleet.Usage, Shared: func() bool { return true }, Clock: c,
		Authenticate: func(*exits.Client) (exits.Login, *exits.Refusal) { return exits.Login{}, nil },
	}, r)
	return r
}

func (r *rig) Check(*pipeline.Request) *message.Failure { return r.refusal.Load() }

func (r *rig) RoundTrip(_ context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	req.LastTry = r.try
	req.Classification.Result = site.OK
	fetch := r.fetches.Add(1)
	if r.site != nil {
		return r.site(req), nil
	}
	if resp := r.respond(fetch); resp != nil {
		return resp, nil
	}
	return nil, failure.UpstreamFailed
}

func fieldsOf(lines ...string) (fields []message.Field) {
	for _, line := range lines {
		if name, value, isField := strings.Cut(line, ": "); isField {
			fields = append(fields, message.Field{Name: name, Value: value})
		}
	}
	return fields
}

func response(content string, lines ...string) *message.Response {
	head := message.Head{Status: http.StatusOK, Fields: fieldsOf(lines...), Length: int64(len(content))}
	return &message.Response{Head: head, Body: &message.Buffer{Content: []byte(content)}}
}

func notModified(lines ...string) *message.Response {
	resp := response("", lines...)
	resp.Status = http.StatusNotModified
	return resp
}

func linesOf(h *message.Head) (lines []string) {
	for _, f := range h.Fields {
		lines = append(lines, f.Name+": "+f.Value)
	}
	return lines
}

func (r *rig) request(principal, path string, lines ...string) *pipeline.Request {
	m := &message.Request{
		Method: http.MethodGet, Fields: fieldsOf(append(lines, "Sec-Fetch-Dest: script")...),
		Address: exitstest.Address, Inside: message.TLSTunnel,
		Path: path, Client: message.NoClient{},
	}
	req := &pipeline.Request{
		Request: m, From: &exits.Client{Principal: principal, Session: "only", Cache: true},
		Inspected: true, Filters: r,
	}
	req.Record.Arrived = time.Now()
	return req
}

// send returns the body of the response, or else the code of the failure.
func (r *rig) send(req *pipeline.Request) (string, *message.Head) {
	resp, failed := r.stage.RoundTrip(context.Background(), req)
	if failed != nil {
		return failed.Code, nil
	}
	defer resp.Body.Close()
	var body message.Buffer
	resp.Body.Stream(&body)
	return string(body.Content), &resp.Head
}

func (r *rig) get(principal, path string) string {
	body, _ := r.send(r.request(principal, path))
	return body
}

func TestRequestsThatMissTogether_CauseOneFetchOrGoOnByThemselves(t *testing.T) {
	const requests = 20
	for name, c := range map[string]struct {
		first           *message.Response
		refusal         *message.Failure
		fetches, served int64
	}{
		"the response is stored": {first: response("script", fresh), fetches: 1, served: requests},
		"the response is private": {
			first: response("secret", fresh+", private"), fetches: requests, served: requests - 1,
		},
		"the fetch fails": {fetches: requests, served: requests - 1},
		"a Site refuses them meanwhile": {
			first: response("script", fresh), refusal: failure.RefusedBySite, fetches: 1, served: 1,
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			first, later := make(chan struct{}), make(chan struct{})
			r := newRig(t, clock.RealClock{}, func(fetch int64) *message.Response {
				if fetch == 1 {
					<-first
					return c.first
				}
				<-later
				return response("script", fresh)
			})

			var served atomic.Int64
			var clients sync.WaitGroup
			for range requests {
				clients.Go(func() {
					if r.get("a", "/app.js") == "script" {
						served.Add(1)
					}
				})
			}

			synctest.Wait()
			r.refusal.Store(c.refusal)
			close(first)
			synctest.Wait()
			fetches := r.fetches.Load()
			close(later)
			clients.Wait()
			if fetches != c.fetches || served.Load() != c.served {
				t.Errorf("if %s, %d fetches serve %d requests; want %d and %d",
					name, fetches, served.Load(), c.fetches, c.served)
			}
		})
	}
}

func TestAClientThatDoesNotRead_KeepsNoOtherFromItsScript(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t, clock.RealClock{}, func(fetch int64) *message.Response {
			return response(fmt.Sprint(fetch), fresh)
		})
		unread, _ := r.stage.RoundTrip(t.Context(), r.request("a", "/app.js"))
		defer unread.Body.Close()
		if got := r.get("a", "/app.js") + r.get("a", "/app.js"); got != "22" {
			t.Errorf("two further requests got the fetches %s, want the second twice", got)
		}
	})
}

func TestRequestsForAFileThatCannotBeStored_DoNotWaitForEachOther(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		later := make(chan struct{})
		defer close(later)

		r := newRig(t, clock.RealClock{}, func(fetch int64) *message.Response {
			if fetch > 1 {
				<-later
			}
			return response("script")
		})
		r.get("a", "/app.js")
		go r.get("a", "/app.js")
		go r.get("a", "/app.js")
		synctest.Wait()
		if got := r.fetches.Load(); got != 3 {
			t.Errorf("%d of 3 requests have been passed on", got)
		}
	})
}

func liveHeap() int {
	runtime.GC()
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

func TestManyURLs_StayWithinTheSizeAndDisplaceNoOtherPrincipal(t *testing.T) {
	urls := 5000
	if tier.All() && !tier.Race {
		urls = 1_000_000
	}

	r := newRig(t, clock.RealClock{}, func(fetch int64) *message.Response { return response(fmt.Sprint(fetch), fresh) })
	kept, before := r.get("modest", "/app.js"), liveHeap()
	for n := range urls {
		if got := r.get("greedy", fmt.Sprint("/app.js?", n)); got != fmt.Sprint(n+2) || r.stage.Used() > size {
			t.Fatalf("URL %d got the fetch %s, and the cache uses %d bytes", n, got, r.stage.Used())
		}
	}

	grown := liveHeap() - before
	t.Logf("the cache counts %d of %d bytes, and the heap has grown by %d", r.stage.Used(), size, grown)
	if grown > size {
		t.Error("the cache takes more memory than its size")
	}
	if r.get("modest", "/app.js") != kept {
		t.Error("one principal has displaced the only script of another")
	}
}

func TestUnreadBodies_StayWithinTheSizeAndLeaveRoomForAnotherPrincipal(t *testing.T) {
	content := strings.Repeat("x", size/50)
	r := newRig(t, clock.RealClock{}, func(int64) *message.Response { return response(content, fresh) })
	isStored := func(principal, path string) bool {
		r.get(principal, path)
		_, head := r.send(r.request(principal, path))
		return head.Find("Cache-Status") != nil
	}

	var unread []message.Body
	for n := range 200 {
		path := fmt.Sprint("/", n)
		if n%2 == 0 { // the unread body is then a hit
			r.get("greedy", path)
		}
		resp, _ := r.stage.RoundTrip(t.Context(), r.request("greedy", path))
		unread = append(unread, resp.Body)
	}

	if r.stage.Used() > size || isStored("greedy", "/app.js") || !isStored("modest", "/app.js") {
		t.Errorf("only the other principal should have room, but the cache uses %d bytes", r.stage.Used())
	}

	for _, body := range unread {
		body.Close()
	}
	if !isStored("greedy", "/app.js") {
		t.Error("closed bodies have not given their room back")
	}
}
