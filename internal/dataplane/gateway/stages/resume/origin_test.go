package resume_test

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/exitstest"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/resume"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// content has no period, so that a join at the wrong position changes the file.
func content(seed byte, size int) []byte {
	file := make([]byte, size)
	rand.NewChaCha8([32]byte{seed}).Read(file)
	return file
}

func newStage(next pipeline.Stage) *resume.Stage {
	memory := &fair.Quota{Limit: 4 * responsebody.MaxSize, Shared: func() bool { return false }}
	return resume.New(responsebody.NewStore(memory, clock.RealClock{}, logr.Discard()),
		clock.RealClock{}, logr.Discard(), next)
}

func newRequest(fields ...message.Field) *pipeline.Request {
	m := &message.Request{
		Method: http.MethodGet, Fields: fields, Path: "/file", Client: message.NoClient{},
	}
	req := &pipeline.Request{Request: m, From: exitstest.Client(), SiteHost: exitstest.Host, Inspected: true}
	req.Record.Begin(m.Method, m.Path, time.Now())
	return req
}

// reply says how the site responds to one request.
type reply struct {
	file []byte
	// tag is the ETag, and day is that of Last-Modified. Either can be zero.
	tag string
	day int
	// ignores names a field of the request, and omits a field of the response.
	ignores, omits string
	// longestRange and shiftsRange make the site send another range than it was asked for.
	longestRange, shiftsRange int
	// cutAfter, unless it is 0, is where the body breaks off. With fallsSilent, the body waits
	// there until its try is cut.
	cutAfter    int
	fallsSilent bool
	// pause, unless it is 0, is how long the body waits at cutAfter before it goes on.
	pause time.Duration
	// status and field, unless they are zero, replace those of the response. chunked hides its length.
	status  int
	field   message.Field
	chunked bool
	// added, unless it is zero, is a further field.
	added message.Field
	// unfinished is as in pipeline.Progress.
	unfinished bool
}

// serve leaves ranges and validators to net/http.
func (r reply) serve(req *message.Request) (message.Head, []byte) {
	asked := &http.Request{Method: req.Method, Header: http.Header{}}
	for _, f := range req.Fields {
		asked.Header.Add(f.Name, f.Value)
	}
	asked.Header.Del(r.ignores)
	var first, last int
	if _, err := fmt.Sscanf(asked.Header.Get("Range"), "bytes=%d-%d", &first, &last); err == nil {
		if r.longestRange > 0 {
			last = min(last, first+r.longestRange-1)
		}
		asked.Header.Set("Range", fmt.Sprintf("bytes=%d-%d", first+r.shiftsRange, last))
	}

	w := httptest.NewRecorder()
	w.Body.Grow(len(r.file))
	w.Header().Set("Date", time.Now().UTC().Format(http.TimeFormat))
	w.Header().Set("Content-Type", "application/octet-stream")
	if r.tag != "" {
		w.Header().Set("ETag", r.tag)
	}

	var modified time.Time
	if r.day != 0 {
		modified = time.Date(1999, time.January, r.day, 0, 0, 0, 0, time.UTC) // synctest time begins in 2000
	}
	http.ServeContent(w, asked, "", modified, bytes.NewReader(r.file))
	w.Header().Del(r.omits)
	if r.field.Name != "" {
		w.Header().Set(r.field.Name, r.field.Value)
	}

	head := message.Head{Status: cmp.Or(r.status, w.Code), Length: int64(w.Body.Len())}
	if r.chunked {
		head.Length = message.Chunked
	}

	for name, values := range w.Header() {
		head.Fields = append(head.Fields, message.Field{Name: name, Value: values[0]})
	}
	if r.added.Name != "" {
		head.Fields = append(head.Fields, r.added)
	}
	return head, w.Body.Bytes()
}

// origin stands for the retry loop and the site. It gives each request one try.
type origin struct {
	t     *testing.T
	fleet *exitstest.Fleet
	// replies is told the number of the request, from 1 on.
	replies func(n int) reply

	mu             sync.Mutex
	requests       []*pipeline.Request
	tries          []*exits.Try
	open, mostOpen int
}

func newOrigin(t *testing.T, replies func(n int) reply) *origin {
	return &origin{t: t, fleet: exitstest.NewFleet(exitstest.Proxy("a")), replies: replies}
}

func (o *origin) RoundTrip(_ context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	o.mu.Lock()
	defer o.mu.Unlock()
	req.LastTry = o.fleet.Try(o.t, "", req.Path)
	req.Responses++
	req.Classification = site.Classification{Result: site.OK}
	o.requests = append(o.requests, req)
	o.tries = append(o.tries, req.LastTry)
	o.open++
	o.mostOpen = max(o.mostOpen, o.open)

	r := o.replies(len(o.requests))
	req.Unfinished = r.unfinished
	head, sent := r.serve(req.Request)
	b := &body{Content: sent, origin: o, reply: r, cut: make(chan struct{})}
	req.LastTry.Attach(b)
	return &message.Response{Head: head, Body: b}, nil
}

// download returns what the client gets, and checks that every response of the site is closed
// afterwards.
func (o *origin) download(req *pipeline.Request) ([]byte, error) {
	o.t.Helper()
	resp, failed := newStage(o).RoundTrip(o.t.Context(), req)
	if failed != nil {
		o.t.Fatalf("the request has failed: %v", failed)
	}

	var got message.Buffer
	err := resp.Body.Stream(&got)
	if err == nil && resp.Length >= 0 && resp.Length != int64(len(got.Content)) {
		o.t.Errorf("the head announces %d bytes, and the body has %d", resp.Length, len(got.Content))
	}

	resp.Body.Close()
	if o.open != 0 {
		o.t.Errorf("%d responses are still open", o.open)
	}
	return got.Content, err
}

func (o *origin) wantDownload(req *pipeline.Request, want []byte, requests int) {
	o.t.Helper()
	if got, err := o.download(req); err != nil || !bytes.Equal(got, want) {
		o.t.Errorf("got %d bytes and the error %v, want the expected %d bytes", len(got), err, len(want))
	}
	if len(o.requests) != requests {
		o.t.Fatalf("the site has got %d requests, want %d", len(o.requests), requests)
	}
}

// body is also the transport.Stream of its try.
type body struct {
	message.Buffer
	origin  *origin
	reply   reply
	cut     chan struct{}
	cutOnce sync.Once
}

func (b *body) Stream(sink message.Sink) error {
	sent := b.Content
	if b.reply.cutAfter > 0 {
		sent = sent[:min(len(sent), b.reply.cutAfter)]
	}
	if err := sendPieces(sink, sent); err != nil {
		return err
	}

	if b.reply.pause > 0 {
		select {
		case <-b.cut:
			return io.ErrUnexpectedEOF
		case <-time.After(b.reply.pause):
		}

		if err := sendPieces(sink, b.Content[len(sent):]); err != nil {
			return err
		}
		sent = b.Content
	}

	if len(sent) == len(b.Content) {
		sink.End(nil)
		return sink.Flush()
	}

	if b.reply.fallsSilent {
		<-b.cut
	}
	return io.ErrUnexpectedEOF
}

func sendPieces(sink message.Sink, content []byte) error {
	for piece := range slices.Chunk(content, 700) { // the overlap spans two pieces
		sink.Begin(int64(len(piece)))
		sink.Append(piece)
		if err := sink.Flush(); err != nil {
			return err
		}
	}
	return nil
}

func (b *body) Close() {
	b.origin.mu.Lock()
	defer b.origin.mu.Unlock()
	b.origin.open--
}

func (b *body) Cut() { b.cutOnce.Do(func() { close(b.cut) }) }

func (*body) TakeTraffic() (sent, received int64) { return 0, 0 }
