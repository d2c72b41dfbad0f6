package runs

import (
	"bytes"
	"context"
	"encoding/json"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/runapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// maxBacklog bounds the bytes of the messages that epx run has not read yet.
	maxBacklog = 4 << 20
	// promptBacklog is the number of queued bytes from which messages are sent to epx run at once,
	// without waiting for the next periodic State.
	promptBacklog = 64 << 10
	// messageSize estimates the bytes of a message, without the strings whose length a client
	// controls.
	messageSize = 320
	// endWait bounds each of the two waits before the last message to epx run: for the clients of
	// its command to disconnect, and then for the next report to the operator.
	endWait = 3 * time.Second
)

const tooSlow = "epx has not read the gateway's reports in time"

// feed is the Listener of an epx run in a shared gateway. It queues the messages for epx run. No
// request ever waits for it: if the queue is full, the feed ends with an error instead.
type feed struct {
	clock clock.Clock
	wake  timing.Signal

	mu    sync.Mutex
	queue []runapi.Message
	// queued is the size in bytes of the messages in the queue.
	queued int
	// writing is the size in bytes of the messages that are being written.
	writing int
	// broken says why the stream of messages to epx run has ended early. It is empty otherwise.
	broken string
	// stopped is when epx run last said that its command is stopping or has ended, or zero.
	stopped time.Time
	// ended is when epx run said that its command has ended, or zero.
	ended time.Time
	// reported is when the gateway composed the last report that the operator has received.
	reported time.Time
}

// Add implements Listener.
func (f *feed) Add(o losses.Outcome) {
	f.push(runapi.Message{Outcome: &o}, messageSize+len(o.URL)+len(o.RedirectsTo)+len(o.Method)+len(o.Host)+len(o.Range))
}

// Revoke implements Listener.
func (f *feed) Revoke(c losses.Copies) { f.push(runapi.Message{Revoked: &c}, messageSize) }

func (f *feed) push(m runapi.Message, size int) {
	f.mu.Lock()
	defer f.mu.Unlock()

	switch {
	case f.broken != "":
	case f.writing+f.queued+size > maxBacklog:
		f.breakLocked(tooSlow)
	default:
		f.queue = append(f.queue, m)
		f.queued += size
		if f.queued >= promptBacklog {
			f.wake.Send()
		}
	}
}

func (f *feed) breakLocked(why string) {
	f.broken = why
	f.queue = nil
	f.queued = 0
}

// update calls change with the mutex held.
func (f *feed) update(change func()) {
	f.mu.Lock()
	defer f.mu.Unlock()
	change()
}

// take empties the queue and returns its messages. The messages of the previous call must have been
// written by then.
func (f *feed) take() (_ []runapi.Message, broken string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	queue := f.queue
	f.writing = f.queued
	f.queue = nil
	f.queued = 0
	return queue, f.broken
}

// wakeIfEnded lets the last message follow at once when a client of an ended command has gone.
func (f *feed) wakeIfEnded() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.ended.IsZero() {
		f.wake.Send()
	}
}

// dismisses reports whether a request that arrived at the given time must stop waiting, because the
// command that epx run has started is stopping.
func (f *feed) dismisses(arrived time.Time) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return !f.stopped.IsZero() && f.clock.Since(f.stopped) < runapi.StoppingTime && f.clock.Since(arrived) >= stoppingWait
}

// stream is the body of the response to StreamPath.
type stream struct {
	ctx context.Context //nolint:containedctx // It is that of the request, which lasts until the body is closed.
	run *Run
	// drained is when the last client of an epx run disconnected after its command had ended, or zero.
	drained   time.Time
	reportDue timing.Signal
	closed    func()
}

// Peek implements message.Body.
func (*stream) Peek(int, time.Duration) message.Prefix { return message.Prefix{} }

// Close implements message.Body.
func (s *stream) Close() { s.closed() }

// Stream implements message.Body.
func (s *stream) Stream(sink message.Sink) error {
	f := s.run.shared
	for s.ctx.Err() == nil {
		// The state is read before the queue is taken, so that the queue has every request that the
		// state counts as ended.
		isComplete := s.isComplete()
		state := s.run.State()
		messages, broken := f.take()
		messages = append(messages, runapi.Message{State: &state, Complete: isComplete && broken == "", Broken: broken})
		if err := write(sink, messages); err != nil {
			return err
		}
		if isComplete || broken != "" {
			sink.End(nil)
			return sink.Flush()
		}
		timing.Wait(s.ctx, f.clock, f.wake, f.clock.Now().Add(timing.Recheck))
	}
	return s.ctx.Err()
}

// isComplete reports whether the command of epx run has ended, its clients have disconnected, and
// the operator has received the findings of their last requests.
func (s *stream) isComplete() bool {
	f := s.run.shared
	var ended, reported time.Time
	f.update(func() { ended, reported = f.ended, f.reported })
	switch {
	case ended.IsZero():
		return false
	case !s.drained.IsZero():
		return reported.After(s.drained) || f.clock.Since(s.drained) >= endWait
	case !s.run.hasClients() || f.clock.Since(ended) >= endWait:
		s.drained = f.clock.Now()
		s.reportDue.Send()
	}
	return false
}

func write(sink message.Sink, messages []runapi.Message) error {
	var lines bytes.Buffer
	encoder := json.NewEncoder(&lines)
	encoder.SetEscapeHTML(false)
	for i := range messages {
		if err := encoder.Encode(&messages[i]); err != nil {
			return err
		}
		if isLast := i == len(messages)-1; !isLast && lines.Len() < promptBacklog {
			continue
		}

		sink.Begin(int64(lines.Len()))
		sink.Append(lines.Bytes())
		lines.Reset()
		if err := sink.Flush(); err != nil {
			return err
		}
	}
	return nil
}
