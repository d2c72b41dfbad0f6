package resume

import (
	"context"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/responsebody"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// maxSlowSwitches bounds the extra tries that one body gets because it arrives slowly. The site
	// may throttle its downloads, in which case new tries do not help.
	maxSlowSwitches = 2
	// longestSilence is the time after which a silent segment is given up if no second try may run
	// at the same time. It leaves the next segment time to begin before the client times out.
	longestSilence = responsebody.ShortestTimeout - 3*time.Second
)

// watcher asks for the rest of a body while the response that is being read (the current segment)
// is silent or very slow, and aborts that response once the rest is on its way. Until the watcher
// is stopped, only the watcher changes the budget and the history of the download.
type watcher struct {
	d       *download
	timer   clock.Timer
	cancel  context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	stopped bool
	// next is the segment that replaces the current segment, or nil.
	next *segment
}

func (d *download) watch() *watcher {
	ctx, cancel := context.WithCancel(d.ctx)
	w := &watcher{d: d, cancel: cancel}
	w.running.Add(1)
	// The callback starts a goroutine, because a fake clock holds its own lock during the callback.
	w.timer = d.stage.clock.AfterFunc(quality.LeastSilence, func() { go w.run(ctx) })
	return w
}

func (w *watcher) run(ctx context.Context) {
	defer w.running.Done()
	defer failure.Recover(w.d.stage.log, "resuming a response")
	if w.d.page != nil {
		w.watchPage(ctx)
		return
	}
	w.watchFile(ctx)
}

func (w *watcher) watchFile(ctx context.Context) {
	d, c := w.d, w.d.stage.clock
	try := d.current.try

	// A capped proxy gets no second request at the same time, because a second lease may not be
	// available.
	mayDuplicate := d.req.Overlap().Allowed() && !try.Proxy().Capped
	for ; ctx.Err() == nil && d.mayAsk(); timing.Wait(ctx, c, nil, c.Now().Add(timing.Recheck)) {
		usual, body := try.SecondTries().Expectation(), d.joiner.transfer()
		stalled := usual.IsStalled(body)
		slow := d.slowSwitches < maxSlowSwitches && usual.IsSlow(body) && body.Left() > quality.LeastSilence
		switch {
		case stalled && !mayDuplicate && body.Quiet >= longestSilence:
			try.Cut()
			return
		case !d.req.Overlap().AllowedAfter(c.Since(d.req.Record.Arrived)):
			continue
		case !stalled && !slow, !mayDuplicate, !try.SecondTries().Allow(c.Now().Add(-body.Elapsed)):
			continue
		case !stalled:
			d.slowSwitches++
		}

		next := d.ask(ctx, try)
		if w.use(next, stalled) {
			return
		}
		// No further request is sent beside this segment, because the site may allow only one
		// download at a time.
		mayDuplicate = false
	}
}

// use decides whether the response next takes the place of the current segment. It reports whether
// the current segment was ended, and otherwise closes next. A segment that is still arriving is
// replaced only by a response with exactly the requested rest.
func (w *watcher) use(next *segment, stalled bool) (used bool) {
	d := w.d
	if next.continues && (stalled || next.start == next.seam.start) {
		w.offer(next)
		return true
	}
	if stalled && d.replaceWith(next) {
		d.current.try.Cut()
		return true
	}

	cannotResume := next.isAnswered()
	if next.continues {
		d.budget.waste(1)
	}
	d.end(next, gatewayapi.CodeIncomplete)
	if stalled && cannotResume && d.giveUp() {
		d.current.try.Cut()
		return true
	}
	return false
}

func (w *watcher) offer(next *segment) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.stopped {
		w.d.end(next, gatewayapi.CodeIncomplete)
		return
	}
	w.next = next
	w.d.current.try.Cut()
}

// stop stops the watcher after the response that it watches has ended. It returns the segment (a
// further response) that has replaced that response, or nil.
func (w *watcher) stop() *segment {
	next := w.takeNext()
	w.cancel()
	if !w.timer.Stop() {
		w.running.Wait()
	}
	return next
}

func (w *watcher) takeNext() *segment {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.stopped = true
	return w.next
}
