// Package resume continues a body with Range when it breaks off, falls silent or is very slow. A
// body that fits in memory is held meanwhile (hold.go), so that the client can get another response
// if the body cannot be continued: the 200 that the site has sent in place of the rest, or else the
// response to a repetition of the request. One budget (budget.go) bounds all of these requests.
// Each of them passes the next stage like any other, so it is retried, paced and billed.
//
// A page without ranges is continued too if it breaks after the retry loop has passed it on. It is
// then fetched again as a whole (page.go), and compared with what the client has (comparison.go).
package resume

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// Stage is the pipeline stage that wraps each response body which can be continued, so that it is
// resumed if it breaks off.
type Stage struct {
	next   pipeline.Stage
	bodies *responsebody.Store
	clock  clock.WithDelayedExecution
	log    logr.Logger
}

// New returns the stage.
func New(bodies *responsebody.Store, c clock.WithDelayedExecution, log logr.Logger, next pipeline.Stage) *Stage {
	return &Stage{next: next, bodies: bodies, clock: c, log: log}
}

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	resp, failed := s.next.RoundTrip(ctx, req)
	if failed != nil || !req.Inspected {
		return resp, failed
	}

	_, resumable := responsebody.PartOf(req.Request, &resp.Head)
	if !resumable && mayRefetch(req, resp) {
		return &message.Response{
			Head:     resp.Clone(),
			Body:     s.newPageDownload(ctx, req, resp),
			Informed: resp.Informed,
		}, nil
	}
	if !resumable || !mayComplete(req, resp) {
		return resp, nil
	}

	b := newBudget(req)
	holds := responsebody.TreatmentOf(req.Request, &resp.Head) == responsebody.HoldJoined
	for {
		d := s.newDownload(ctx, req, resp, b)
		// The head is copied, because it must outlast the body of the first response.
		resp = &message.Response{Head: resp.Clone(), Body: d, Informed: resp.Informed}
		givenUp := holds && s.hold(ctx, d, resp)
		if !givenUp {
			req.Took = s.clock.Since(req.Record.Arrived)
			return resp, nil
		}

		resp, failed = s.startOver(ctx, d)
		if failed != nil || !mayComplete(req, resp) {
			return resp, failed
		}
		// After starting over, this stage also holds the bodies that the retry loop would normally
		// hold, because the retry loop holds no long body for a request that continues another
		// request.
		holds = responsebody.TreatmentOf(req.Request, &resp.Head) != responsebody.Pass
	}
}

// startOver returns the response that the client gets in place of the download d, which could not
// be continued and has been closed.
func (s *Stage) startOver(ctx context.Context, d *download) (*message.Response, *message.Failure) {
	req := d.original
	if other := d.replacement; other != nil {
		req.Record.AddResumed(&other.request.Record)
		req.LastTry = other.try
		req.Classification = other.request.Classification
		req.Received = other.request.Received
		req.Took = s.clock.Since(req.Record.Arrived)
		return other.response, nil
	}

	req.Reason = req.Reason.Again()
	req.Continues = req.LastTry
	req.MaxTries = d.budget.maxTries()
	resp, failed := s.next.RoundTrip(ctx, req)
	d.budget.addRetries(req)
	d.budget.waste(1)
	return resp, failed
}

// mayComplete reports whether some of the body of resp is still to come, and further requests may
// be sent for it.
func mayComplete(req *pipeline.Request, resp *message.Response) bool {
	return req.Received < resp.Length && mayRepeat(req)
}

func mayRepeat(req *pipeline.Request) bool {
	if exits.FeeOf(req.LastTry).Applies() {
		// If the last try had a price per request, no further request is sent for the body, because
		// only the retry loop counts paid tries.
		return false
	}
	governing := req.LastTry.Site()
	return req.Classification.Result == site.OK && req.From.Pin == "" &&
		governing.MaxTries() > 1 && !governing.Streams()
}

// requestFor returns a copy of req that asks, with Range and If-Range, for the bytes of part from
// the position start on.
func requestFor(req *pipeline.Request, part responsebody.Part, start int64, now time.Time) *pipeline.Request {
	m := *req.Request
	if m.Window != nil {
		m.Window = &shiftedWindow{Window: m.Window, by: start - part.Start}
	}
	m.Fields = slices.DeleteFunc(slices.Clone(m.Fields), func(f message.Field) bool {
		return f.Is("Range") || f.Is("If-Range")
	})
	m.Fields = append(m.Fields,
		message.Field{Name: "Range", Value: fmt.Sprintf("bytes=%d-%d", start, part.End-1)},
		message.Field{Name: "If-Range", Value: part.Validator},
	)
	return furtherRequest(req, &m, now)
}

// furtherRequest wraps the HTTP request m in a pipeline request that continues the body of req.
func furtherRequest(req *pipeline.Request, m *message.Request, now time.Time) *pipeline.Request {
	m.Inform = nil
	rest := *req
	rest.Request = m
	rest.Reason = send.Resume
	rest.Progress = pipeline.Progress{}
	rest.Record.Begin(m.Method, m.Path, now)
	return &rest
}

// shiftedWindow adapts the client's flow-control window to a response that begins in the middle of
// the client's body. The field by is the number of bytes before that beginning.
type shiftedWindow struct {
	message.Window
	by int64
}

// Watch implements message.Window.
func (w *shiftedWindow) Watch(watcher message.WindowWatcher) {
	w.Window.Watch(shiftedWatcher{watcher, w.by})
}

type shiftedWatcher struct {
	message.WindowWatcher
	by int64
}

// Granted implements message.WindowWatcher.
func (w shiftedWatcher) Granted(total int64) { w.WindowWatcher.Granted(total - w.by) }
