package gateway

import (
	"context"
	"net/http"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// largeBody is the length above which a body is written directly to the front end's sink, which can
// copy it from socket to socket. Such a body takes so many writes that one of them fails if the
// client disconnects.
const largeBody = 1 << 20

// delivery is the body of a response on its way to the client. It detects whether the client
// receives the whole body.
type delivery struct {
	message.Body
	message.Sink
	g   *Gateway
	req *pipeline.Request
	// length is the length of the body according to the response's head.
	length int64
	// appended counts the bytes of content, if the body passes through this sink.
	appended int64
	// isEventStream says that the body has no end, so that its client must close it.
	isEventStream bool
	// pending says that the sink has not yet flushed the head or some of the content.
	pending bool
	// isClosedOnPurpose says that the client has wanted only the beginning of the body.
	isClosedOnPurpose bool
	// problem is the error code with which the request ends, or empty if the client has the whole body.
	problem string
}

// watchDelivery wraps the body of resp, so that req is recorded as failed unless its client
// receives the whole body, or as much of the body as the client wants.
func (g *Gateway) watchDelivery(req *pipeline.Request, resp *message.Response) {
	resp.Body = &delivery{
		Body:    resp.Body,
		g:       g,
		req:     req,
		length:  resp.Length,
		pending: true,
		problem: gatewayapi.CodeClientLeft,

		isEventStream: resp.IsEventStream(),
	}
}

// Stream implements message.Body.
func (d *delivery) Stream(sink message.Sink) error {
	d.problem = ""
	if d.req.Inspected && d.length <= largeBody {
		d.Sink = sink
		sink = d
	}

	if d.isEventStream && d.req.Inspected && d.req.Tracked != nil && d.req.LastTry != nil {
		defer d.watchClient()()
	}

	mayWantPart := d.length > largeBody || d.req.Record.Ending.Status == http.StatusPartialContent
	getsPart := mayWantPart && !d.req.Client.Left()
	err := d.Body.Stream(sink)
	switch {
	case err == nil:
	case wire.IsWriteError(err), d.req.Client.Left():
		d.problem = gatewayapi.CodeClientLeft
	default:
		d.problem = gatewayapi.CodeIncomplete
		if d.req.Inspected && d.req.From.Pin == "" && d.req.LastTry != nil {
			d.req.LastTry.Report(&exits.Outcome{Kind: exits.BrokeOff})
		}
	}

	hasEvents := d.isEventStream && d.appended > 0
	if d.problem == gatewayapi.CodeClientLeft && (hasEvents || getsPart && d.leftOnPurpose()) {
		d.problem = ""
		d.isClosedOnPurpose = true
	}
	return err
}

// watchClient cuts the try once the client has left, until stop is called. Otherwise only a further
// event would show that, and the client's epx run would end without the outcome.
func (d *delivery) watchClient() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var watching sync.WaitGroup
	watching.Go(func() {
		for c := d.g.o.Clock; timing.Wait(ctx, c, nil, c.Now().Add(timing.Recheck)); {
			if d.req.Client.Left() {
				d.req.LastTry.Cut()
				return
			}
		}
	})

	return func() {
		cancel()
		watching.Wait()
	}
}

// leftOnPurpose reports whether a client that has closed a download early already has all that it
// wants of the response. A download manager such as aria2, which requests ranges, closes a response
// where its next range begins. Any other client counts only if it has left so soon that a timeout
// is unlikely to be the cause.
func (d *delivery) leftOnPurpose() bool {
	return d.g.ranged.has(d.req) || d.g.o.Clock.Since(d.req.Record.Arrived) < quality.LeastSilence
}

// Append implements message.Sink.
func (d *delivery) Append(content []byte) {
	d.pending = true
	d.appended += int64(len(content))
	d.Sink.Append(content)
}

// Flush implements message.Sink.
func (d *delivery) Flush() error {
	d.pending = false
	return d.Sink.Flush()
}

// End implements message.Sink. It checks whether the client has disconnected, which is only
// possible just before the last write: the first write to a closed connection still succeeds, and a
// client that has received everything may disconnect at once.
func (d *delivery) End(trailer []message.Field) {
	hasAllContent := d.length >= 0 && !d.pending
	if !hasAllContent && !d.wasPrompt() && d.req.Client.Left() {
		d.problem = gatewayapi.CodeClientLeft
	}
	d.Sink.End(trailer)
}

// wasPrompt reports whether the whole body has arrived from the site before any client would time
// out. For such a page, checking whether the client has left is not worth a system call.
func (d *delivery) wasPrompt() bool {
	isWhole := d.length >= 0 && d.req.Received >= d.length
	return isWhole && d.req.Took < timing.Recheck
}

// Close implements message.Body.
func (d *delivery) Close() {
	d.Body.Close()
	if !d.isClosedOnPurpose || d.isEventStream {
		d.req.Tracked.Delivered(max(d.length, d.appended))
	}
	if d.problem != "" {
		d.req.Record.FailBody(d.problem)
		d.req.Record.Ending = gatewayapi.Ending{Result: gatewayapi.Failed, Error: d.problem}
	}
}
