package exits

import (
	"cmp"
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/pacing"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// maxJitter bounds the extra delay that keeps requests which have paused together from all
	// resuming at the same moment.
	maxJitter = 200 * time.Millisecond
	// stoppingWait is how long a request may wait while its client is stopping. It is not zero,
	// because a client may still upload its results.
	stoppingWait = time.Second
	// briefWait is about the longest time that a queue takes to serve a request that need not wait.
	briefWait = 20 * time.Millisecond
)

// waitState says whether one request waits.
type waitState struct {
	// cause says what the request waits for. It is empty unless the request waits now.
	cause gatewayapi.WaitCause
	// since is when the request first waited.
	since time.Time
	// dismissed says that a wait was cut short because the client is shutting down. The request
	// then gets no further try, because such a try would be sent before the end of the pause.
	dismissed bool
	// entry is the request's entry in its waitQueue. It is guarded by the Manager's mutex, because
	// other requests change it.
	entry waitEntry
}

// waitingRequests has the requests of clients that wait for an exit or for the end of a pause.
type waitingRequests struct {
	all    map[*Search]listedRequest
	byHost fair.Counts
	queues waitQueues
	// changed is closed and replaced with each change that a waiting request may care about.
	changed chan struct{}
	// pauses counts the calls of Search.Pause.
	pauses uint64
}

// listedRequest has what a report says of a waiting request. It repeats fields of the Search, which
// saves each report several cache misses for each request.
type listedRequest struct {
	row     gatewayapi.Waiting
	crawled *breadth.Host
	since   time.Time
}

func newWaitingRequests() waitingRequests {
	return waitingRequests{all: map[*Search]listedRequest{}, queues: waitQueues{}, changed: make(chan struct{})}
}

// wake makes all waiting requests choose again.
func (w *waitingRequests) wake() {
	close(w.changed)
	w.changed = make(chan struct{})
}

func (w *waitingRequests) forHost(host string) int { return w.byHost.Held(host) }

func (w *waitingRequests) add(s *Search, cause gatewayapi.WaitCause, now time.Time) {
	if s.request.isControl() {
		return
	}

	if s.waiting.cause == "" {
		w.byHost.Add(s.request.Host, 1)
	}
	s.waiting.cause = cause
	s.waiting.since = cmp.Or(s.waiting.since, now)
	row := gatewayapi.Waiting{Principal: s.request.Client.Principal, Host: s.request.Host, Cause: cause}
	w.all[s] = listedRequest{row: row, crawled: s.request.crawled, since: s.waiting.since}
}

func (w *waitingRequests) remove(s *Search) {
	s.waiting.cause = ""
	delete(w.all, s)
	w.queues.leave(&s.waiting.entry)
	w.byHost.Add(s.request.Host, -1)
}

// nextJitter returns a time below maxJitter. Steps of the golden ratio spread any run of
// consecutive results more evenly than chance would, and a simulation can repeat them.
func (w *waitingRequests) nextJitter() time.Duration {
	const step = maxJitter * 618_034 / 1_000_000
	w.pauses++
	return time.Duration(w.pauses * uint64(step) % uint64(maxJitter))
}

// report sums up the waiting requests for the operator. With several principals, each gets its
// share of the report's rows.
func (w *waitingRequests) report(shared bool, now time.Time) (rows []gatewayapi.Waiting) {
	var counts fair.Counts
	index := map[gatewayapi.Waiting]int{}
	for _, r := range w.all {
		key := r.row
		if platform := r.crawled.Platform(); platform.IsLimiting(now) {
			// In the list of waiting requests, users see one line for all hosts of a hosting platform.
			key.Host = platform.Example
		}

		i, known := index[key]
		if !known {
			if !counts.Take(key.Principal, gatewayapi.MaxWaiting, shared) {
				continue
			}
			i = len(rows)
			index[key] = i
			rows = append(rows, key)
		}

		rows[i].Count++
		rows[i].Longest = max(rows[i].Longest, gatewayapi.MillisOf(now.Sub(r.since)))
	}
	return rows
}

// poll acts on the choices that decide makes under the mutex: it asks the operator or waits, and then
// calls decide again. It returns the first choice to use an exit or to reject the request, or else the
// wait that has run out or was interrupted.
func (s *Search) poll(ctx context.Context, decide func() choice) choice {
	defer s.stopWaiting()
	for {
		next := s.choice(decide)
		if next.action == ask {
			next = s.ask(ctx, next.call)
		}
		if next.action != wait || !s.await(ctx, &next) || !s.keepsWaiting() {
			return next
		}
	}
}

// choice calls decide under the mutex, and lists the request as waiting if it is going to wait.
func (s *Search) choice(decide func() choice) choice {
	c := s.lock()
	defer s.unlock()

	next := decide()
	switch {
	case next.action == wait:
		s.m.waiting.add(s, waits[next.refusal.Reason].cause, c.now)
	case next.action == ask && next.call.Request.Wait > 0:
		s.m.waiting.add(s, gatewayapi.ForExit, c.now)
	}
	return next
}

// await waits as next says, and reports whether the request should choose again.
func (s *Search) await(ctx context.Context, next *choice) bool {
	s.reason = next.refusal.Reason
	if next.sleeps {
		return s.sleep(ctx, next.changed, next.until)
	}
	return timing.Wait(ctx, s.m.o.Clock, next.changed, next.until)
}

// noteWait records the reason for a wait in a queue, which has just ended, unless it was brief.
func (s *Search) noteWait(reason Reason, began time.Time) {
	if s.m.o.Clock.Since(began) >= briefWait {
		s.reason = reason
	}
}

// interruption returns the refusal of a wait that the client has ended. Otherwise it returns nil, and
// the request chooses again.
func (s *Search) interruption(ctx context.Context, waited *choice) *Refusal {
	if ctx.Err() != nil || !s.keepsWaiting() {
		return waited.refusal
	}
	return nil
}

// Pause blocks until the request may be sent again at the time until, but not once ctx has ended or
// the client has left. Meanwhile, users are told that it waits for cause.
func (s *Search) Pause(ctx context.Context, until time.Time, cause gatewayapi.WaitCause) {
	s.turns.receipt = pacing.Receipt{} // the try sent in the last pacing turn got no page
	if !until.After(s.m.o.Clock.Now()) {
		return
	}
	until = until.Add(s.beginPause(cause))
	defer s.stopWaiting()
	for s.keepsWaiting() && s.sleep(ctx, nil, until) {
	}
}

func (s *Search) beginPause(cause gatewayapi.WaitCause) (jitter time.Duration) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.m.waiting.add(s, cause, s.m.o.Clock.Now())
	return s.m.waiting.nextJitter()
}

func (s *Search) stopWaiting() {
	if s.waiting.cause == "" {
		return
	}
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	s.m.waiting.remove(s)
}

// sleep works like timing.Wait, for a request that need not check anything periodically until it is
// woken. It also returns once keepsWaiting would report false.
func (s *Search) sleep(ctx context.Context, woken <-chan struct{}, until time.Time) bool {
	m, peer, received := s.m, s.request.Peer, s.request.Received
	givesUp := func() bool { return peer.Left() || m.delaysStop(received) }
	return m.poller.Wait(ctx, woken, until, s.causesToGiveUp(), givesUp)
}

func (s *Search) causesToGiveUp() timing.Causes {
	return timing.Causes{Client: s.request.Peer, Stopping: s.m.o.ClientStopping}
}

// keepsWaiting is called while the request waits, and reports whether its client still wants it to wait.
func (s *Search) keepsWaiting() bool {
	if s.request.Peer.Left() {
		return false
	}
	if s.m.delaysStop(s.request.Received) {
		s.waiting.dismissed = true
	}
	return !s.waiting.dismissed
}

// delaysStop reports whether a waiting request, which arrived at the time received, keeps its
// client from shutting down. A crawler exits only once all its requests have a response.
func (m *Manager) delaysStop(received time.Time) bool {
	if m.o.ClientStopping == nil || received.IsZero() { // control requests have no client
		return false
	}
	return m.o.ClientStopping() && m.o.Clock.Since(received) >= stoppingWait
}
