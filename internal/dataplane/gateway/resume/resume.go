// Package resume continues a body with Range when it breaks off, falls silent or is very slow after the client has got its beginning. The
// request for the rest passes the next stage like any other, so it is retried, paced and billed.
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
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/responsebody"
)

// Stage replaces the bodies that can be continued.
type Stage struct {
	next  pipeline.Stage
	clock clock.WithDelayedExecution
	log   logr.Logger
}

// New returns the stage.
func New(c clock.WithDelayedExecution, log logr.Logger, next pipeline.Stage) *Stage {
	return &Stage{next: next, clock: c, log: log}
}

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	resp, failed := s.next.RoundTrip(ctx, req)
	if failed != nil || !req.Inspected {
		return resp, failed
	}
	whole, resumable := responsebody.PartOf(req.Request, &resp.Head)
	if !resumable || !mayRepeat(req) {
		return resp, nil
	}
	d := &download{stage: s, ctx: ctx, req: req, whole: whole, current: &segment{body: resp.Body, try: req.LastTry, start: whole.Start}}
	// The head must outlast the first body.
	return &message.Response{Head: resp.Clone(), Body: d, Informed: resp.Informed}, nil
}

func mayRepeat(req *pipeline.Request) bool {
	governing := req.LastTry.Site()
	return req.Classification.Result == site.OK && req.From.Pin == "" && !req.IsThirdParty() && governing.MaxTries() > 1 && !governing.Streams()
}

// requestFor returns req for the bytes of a part from start on.
func requestFor(req *pipeline.Request, part responsebody.Part, start int64, now time.Time) *pipeline.Request {
	m := *req.Request
	m.Inform = nil
	if m.Window != nil {
		m.Window = &shiftedWindow{Window: m.Window, by: start - part.Start}
	}
	m.Fields = slices.DeleteFunc(slices.Clone(m.Fields), func(f message.Field) bool { return f.Is("Range") || f.Is("If-Range") })
	m.Fields = append(m.Fields,
		message.Field{Name: "Range", Value: fmt.Sprintf("bytes=%d-%d", start, part.End-1)},
		message.Field{Name: "If-Range", Value: part.Validator},
	)
	rest := *req
	rest.Request = &m
	rest.Continues = req.LastTry
	rest.Progress = pipeline.Progress{}
	rest.Record.Begin(m.Method, m.Path, now)
	return &rest
}

// shiftedWindow is the client's window for a response that begins so many bytes into its body.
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
