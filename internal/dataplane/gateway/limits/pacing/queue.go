// Package pacing queues the requests for paced sites until each has a turn, which is a time and an
// exit. The operator gives out the turns. While the operator is unreachable, the gateway gives out
// the turns itself, using its last share of each site's rates. Requests are served in order, except
// for requests whose clients are about to time out (patience.go).
package pacing

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/operatorclient"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// maxLimits is the most observed rate limits that are kept for one site until they are sent to the
// operator.
const maxLimits = 64

// Options configure a Queue. None of the functions may call the Queue.
type Options struct {
	// Ask asks the operator for turns, which say when and through which exit queued requests may be
	// sent.
	Ask   func(context.Context, *gatewayapi.PaceRequest) ([]gatewayapi.SiteTurns, error)
	Sites *site.Holder
	// Shared reports whether there are several principals.
	Shared func() bool
	Clock  clock.Clock
}

// Queue holds the requests for sites with a limited rate until they may be sent. It is safe for
// concurrent use. Requests are let go only while Run is running.
type Queue struct {
	o      Options
	poller *timing.Poller
	// due wakes Run when a new line of waiting requests has been created.
	due timing.Signal
	// learned buffers the rate limits that were passed to Learn and have not been added to sites
	// yet.
	learned chan limit
	// totalWait is the sum of the times that requests have waited in the pacing queues.
	totalWait atomic.Int64

	mu    sync.Mutex
	sites pacedSites
	// connected says that the operator is delivering updates.
	connected bool
	// replicas is the number of gateways that the operator has.
	replicas int
	// retryAt is the earliest time at which the operator is asked for turns again after a failed
	// call.
	retryAt time.Time
}

// New returns an empty queue.
func New(o Options) *Queue {
	return &Queue{
		o:       o,
		poller:  timing.NewPoller(o.Clock),
		due:     timing.NewSignal(),
		learned: make(chan limit, 16*maxLimits),
		sites:   newPacedSites(),
	}
}

// Exit describes an exit (a proxy, or one address of a rotating proxy) that a request could use.
type Exit struct {
	// ID is the ID of the proxy or, if the proxy rotates, the name of the exit.
	ID      string
	Proxy   string
	ProxyID string
	// InPool says that the proxy is a member of a pool, which may grow.
	InPool bool
}

// Line identifies a queue within a site. Requests that can use the same exits have equal Lines.
type Line struct {
	Login gatewayapi.Digest
	// Exit is the ID of the only exit that the requests in this queue may use. If it is empty, they may
	// use the proxies that match Selector and are in Tier, except for the proxies listed in Without.
	Exit string
	// Vendor is the ID of the rotating proxy whose exit the line uses, or empty, as in
	// gatewayapi.Line.
	Vendor   string
	Selector string
	Without  string
	Tier     policy.Tier
	// Inspected says that the requests are inspected, so that a learned rate applies to them, as in
	// gatewayapi.Line.
	Inspected bool
	// Pinned says that the learned rate applies only to all exits together, and not to each exit,
	// as in gatewayapi.Line.
	Pinned   bool
	Priority Priority
}

// Priority puts the requests for one site into separate queues when different exits are usable for them.
type Priority uint8

// These are the priorities of the requests that are queued for a site.
const (
	// Regular is the priority of most requests.
	Regular Priority = iota
	// Retry is for a request that the site has already rejected.
	Retry
	// LastResort is the priority of a request that may use an exit which is otherwise held back
	// from the site.
	LastResort
	// SecondTry is for a try that runs while another try of the same request is still open. Such a
	// try is never used to test an exit.
	SecondTry
	// Control is for the gateway's control requests. They are served first, because the exit that
	// they check is out of use in the meantime.
	Control
)

// Request asks for a turn, which is a time and an exit at which a request for a paced site may be sent.
type Request struct {
	Site      blocks.Key
	Host      string
	Principal string
	// Rate, unless it is zero, is the only rate limit for the request, and replaces the limits of
	// the host's Site.
	Rate site.Rate
	Line Line
	// Arrived is the time by which the requests of a line are ordered. It should stay the same if
	// the request has to queue again.
	Arrived  time.Time
	Deadline time.Time
	// Received is when the client began to wait. It is zero for a request that the gateway itself
	// has created.
	Received time.Time
	// MayMoveUp says that a higher tier of proxies has an exit for the request.
	MayMoveUp bool
	// Offer returns the exits that the request can use now, limited to the number most, and whether
	// there may be more. It must not call the Queue.
	Offer func(most int) (exits []Exit, more bool)
	// GivesUp reports whether the request leaves the queue before its deadline, although its client
	// is still there. It can be nil. Like the argument left of Await, it is also called from other
	// goroutines, and must neither block nor call the Queue.
	GivesUp func() bool
	// Causes is what can change the results of GivesUp and of the argument left of Await.
	Causes timing.Causes
}

// Turn is the outcome of a request's wait in the queue.
type Turn struct {
	Result Result
	// Exit is the exit that the request is to use. It is set if Result is Granted.
	Exit Exit
	// RetryAfter is when the client may try again. It is set if Result is TooLate.
	RetryAfter time.Duration
	// Receipt identifies the turn for Finish. It is set if Result is Granted.
	Receipt Receipt
	// Learned is the rate that had been learned for the site when the turn was granted, or 0 if
	// there was none.
	Learned float64
}

// Receipt identifies a request's permission to be sent (its turn), and is passed to Finish when the
// request ends. The zero value stands for a request that has had no turn.
type Receipt struct {
	request *Request
	at      time.Time
}

// Result says why a request has left the queue.
type Result uint8

// These are the reasons why a request leaves the queue.
const (
	// Unsuited means that no exit suits the request any more.
	Unsuited Result = iota
	Granted
	// MoveUp means that the turn would come after the deadline, and that more exits would help, so
	// the request should move to a higher tier of proxies.
	MoveUp
	// TooLate means that the request could only be sent after its deadline.
	TooLate
)

// Applies reports whether a request for a site must queue for a turn, which is a time and an exit
// at which it may be sent. A rate that the Site states applies to every request. A rate that was
// learned from the site's rate limits applies only to inspected requests.
func (q *Queue) Applies(key blocks.Key, stated site.RateLimit, inspected bool) bool {
	if stated != (site.RateLimit{}) || !inspected {
		return stated != site.RateLimit{}
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.takeLearnedLocked()
	s := q.sites.byKey[key]
	return s != nil && s.learning
}

// LacksExits reports whether the requests for a site are queued because its rate is limited, and
// more exits would shorten their wait.
func (q *Queue) LacksExits(key blocks.Key) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.sites.byKey[key]
	return s != nil && s.exitBound && s.isBacklogged
}

// Await blocks until the turn of r has come, or until r has left the queue without a turn. It gives
// up when ctx ends or the function left reports true. If the operator's first response grants a
// turn, the request takes that turn even after its deadline. left is also called from other
// goroutines, and must neither block nor call the Queue.
func (q *Queue) Await(ctx context.Context, r *Request, left func() bool) Turn {
	start, k := q.o.Clock.Now(), q.enqueue(r, left)
	giveUp := policy.Later(r.Deadline, start).Add(operatorclient.CallTimeout)
	givesUp := func() bool { return r.GivesUp != nil && r.GivesUp() }
	leaves := func() bool { return left() || givesUp() }
	for waiting := true; waiting; {
		patient := q.poller.Wait(ctx, k.done, giveUp, r.Causes, leaves) && !givesUp()
		waiting = q.stillQueued(k, patient, left())
	}

	for k.turn.Result == Granted && timing.Wait(ctx, q.o.Clock, nil, k.turn.Receipt.at) {
	}
	q.totalWait.Add(int64(q.o.Clock.Since(start)))
	return k.turn
}

// Finish records that the request which left the queue with the receipt turn has just ended, either
// with its whole response or because its client has disconnected.
func (q *Queue) Finish(turn Receipt, clientLeft bool) {
	r := turn.request
	if r == nil {
		return
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	now := q.o.Clock.Now()
	if clientLeft {
		q.sites.departures.addAfterTurn(r, turn.at, q.sites.waitingIn(r.crawl()), now)
	} else {
		q.sites.departures.addPage(r, now.Sub(turn.at))
	}
}

func (q *Queue) enqueue(r *Request, left func() bool) *ticket {
	q.mu.Lock()
	defer q.mu.Unlock()

	now := q.o.Clock.Now()
	s := q.sites.open(r.Site, now)
	s.host = r.Host
	s.rate = r.Rate
	if s.lines[r.Line] == nil || !r.Deadline.After(s.askAt) {
		s.askAt = now
		q.due.Send()
	}
	return q.sites.add(s, r, left, now)
}

// stillQueued reports whether k is still in its line. It first removes k if the request has stopped
// waiting (patient is false), or if its client has disconnected (left is true).
func (q *Queue) stillQueued(k *ticket, patient, left bool) bool {
	q.mu.Lock()
	defer q.mu.Unlock()

	switch {
	case k.line == nil:
	case left:
		q.sites.abandon(k, q.o.Clock.Now())
	case !patient:
		q.sites.dismiss(k, Turn{Result: TooLate, RetryAfter: time.Second})
	}
	return k.line != nil
}

// limit is a rate limit that the gateway has run into at a site, and that shows which rate the site
// accepts.
type limit struct {
	blocks.Limit
	site blocks.Key
	// recalled and rejected are as in gatewayapi.SiteDemand. If one of them is set, Limit is not.
	recalled *gatewayapi.LearnedRate
	rejected bool
}

// Learn starts pacing a site, and keeps the observed rate limit l until it is sent to the operator.
// Unlike the other methods, Learn may be called under a lock that Request.Offer takes. If the
// buffer of unprocessed limits is full, l is dropped.
func (q *Queue) Learn(site blocks.Key, l blocks.Limit) { q.buffer(limit{Limit: l, site: site}) }

// Recall is like Learn, for the rate that an earlier crawl of the site has learned.
func (q *Queue) Recall(site blocks.Key, rate *gatewayapi.LearnedRate) {
	q.buffer(limit{site: site, recalled: rate})
}

// Rejected is like Learn, for the first rejection after Recall.
func (q *Queue) Rejected(site blocks.Key) { q.buffer(limit{site: site, rejected: true}) }

func (q *Queue) buffer(l limit) {
	select {
	case q.learned <- l:
	default:
	}
}

func (q *Queue) takeLearnedLocked() {
	for len(q.learned) > 0 {
		l := <-q.learned
		s := q.sites.open(l.site, q.o.Clock.Now())
		if l.rejected {
			s.rejected = true
			continue
		}
		if !s.learning {
			s.learningSince = q.o.Clock.Now()
		}
		s.learning = true
		if l.recalled != nil {
			s.recalled = l.recalled
			continue
		}
		l.Unpaced = !l.Began.After(s.learningSince)
		if len(s.limits) < maxLimits {
			s.limits = append(s.limits, l.Limit)
		}
	}
}

// SetConnected records whether the operator is delivering updates. An operator that has just
// connected is asked for turns at once, even if an earlier call has failed.
func (q *Queue) SetConnected(connected bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.connected = connected
	q.retryAt = time.Time{}
}

// SetReplicas records the number of gateways, which the operator states in its response to a
// report.
func (q *Queue) SetReplicas(n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.connected { // An operator that is stopping counts too few gateways.
		q.replicas = n
	}
}

// sharesOperator reports whether the operator is running and may have other gateways. The number of
// gateways is 0 until the first report.
func (q *Queue) sharesOperator() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.connected && q.replicas != 1
}

// AddDemand adds the queued requests that more exits would serve sooner to load, which is keyed by
// proxy ID. They thus count as load on the proxies that they wait for, so that an autoscaling pool
// grows.
func (q *Queue) AddDemand(load map[string]int) {
	q.mu.Lock()
	defer q.mu.Unlock()

	for s := range q.sites.busy {
		for _, ln := range s.lines {
			if !s.exitBound || ln.key.Exit != "" {
				continue
			}
			for i, exit := range ln.offered {
				load[exit.ProxyID] += (ln.tickets.Len() + i) / len(ln.offered)
			}
		}
	}
}

// AddFindings adds a finding to r for each crawl whose clients disconnect while their requests are
// queued. It also forgets old client timeouts, so it must be called regularly.
func (q *Queue) AddFindings(r *gatewayapi.Report) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := q.o.Clock.Now()
	q.sites.departures.expire(now)
	q.sites.departures.report(r, q.o.Shared(), now)
}

// Sweep forgets the sites that have not been used for a long time.
func (q *Queue) Sweep() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.sites.sweep(q.o.Clock.Now())
}

// Stats returns how many requests are queued, and the total time that all earlier requests have
// waited.
func (q *Queue) Stats() (waiting int, totalWait time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.sites.waiting, time.Duration(q.totalWait.Load())
}
