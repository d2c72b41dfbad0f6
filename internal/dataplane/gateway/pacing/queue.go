// Package pacing queues the requests for paced sites until each has a turn, which is a time and an exit. The operator gives out the turns.
// While it is away, the gateway does that itself, with its last share of the rates.
// Requests are served in order, except for those whose clients are about to leave (patience.go).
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
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/operatorclient"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// maxLimits bounds the rate limits of one site that the operator has not taken yet.
const maxLimits = 64

// Options configure a Queue. None of the functions may call the Queue.
type Options struct {
	// Ask gets turns from the operator.
	Ask   func(context.Context, *gatewayapi.PaceRequest) ([]gatewayapi.SiteTurns, error)
	Sites *site.Holder
	// Shared reports whether there are several principals.
	Shared func() bool
	Clock  clock.Clock
}

// Queue is safe for concurrent use. Requests get turns only while Run runs.
type Queue struct {
	o      Options
	poller *timing.Poller
	// due tells Run that a line is new.
	due timing.Signal
	// learned has the limits that are not in sites yet.
	learned chan limit
	// totalWait is the time that requests have waited for their turns.
	totalWait atomic.Int64

	mu    sync.Mutex
	sites pacedSites
	// connected says that the operator is delivering updates, and replicas counts its gateways. It is not asked again before retryAt.
	connected bool
	replicas  int
	retryAt   time.Time
}

// New returns an empty queue.
func New(o Options) *Queue {
	return &Queue{o: o, poller: timing.NewPoller(o.Clock), due: timing.NewSignal(), learned: make(chan limit, 16*maxLimits), sites: newPacedSites()}
}

// Exit is one that a request could use.
type Exit struct {
	// ID is that of the proxy, or the name of its exit if it rotates.
	ID             string
	Proxy, ProxyID string
	// InPool says that the proxy is a member of a pool, which may grow.
	InPool bool
}

// Line is equal for requests that can use the same exits.
type Line struct {
	Login gatewayapi.Digest
	// Exit is the ID of the only exit of the line. If it is empty, the line has the proxies of Selector in Tier, without those in Without.
	Exit string
	// Vendor is as in gatewayapi.Line.
	Vendor            string
	Selector, Without string
	Tier              policy.Tier
	// Inspected and Pinned are as in gatewayapi.Line.
	Inspected, Pinned bool
	Priority          Priority
}

// Priority separates requests for which different exits are usable.
type Priority uint8

// The priorities.
const (
	// Regular is for most requests, Retry for one that has been rejected, and LastResort for one that may use an exit which is held back.
	Regular Priority = iota
	Retry
	LastResort
	// SecondTry is for a try beside another, which tests no exit.
	SecondTry
	// Control comes first, because its exit is out of use meanwhile.
	Control
)

// Request asks for a turn.
type Request struct {
	Site            blocks.Key
	Host, Principal string
	// Rate, unless it is zero, is the only limit, in place of those of the host's Site.
	Rate site.Rate
	Line Line
	// Arrived orders the requests of a line, and should stay the same if the request has to queue again.
	Arrived, Deadline time.Time
	// Received is when the client began to wait. It is zero for a request of the gateway's own.
	Received time.Time
	// MayMoveUp says that a higher tier has an exit for the request.
	MayMoveUp bool
	// Offer returns up to most exits that suit the request now, and whether there may be more. It must not call the Queue.
	Offer func(most int) (exits []Exit, more bool)
	// GivesUp reports whether the request leaves the queue before its deadline, although its client is still there. It can be nil.
	// It is called like the function left of Await.
	GivesUp func() bool
}

// Turn is the end of a request's wait.
type Turn struct {
	Result Result
	// Exit and Receipt are set if the turn is granted, and RetryAfter if it is too late.
	Exit       Exit
	RetryAfter time.Duration
	Receipt    Receipt
	// Learned is the learned rate at which the turn was granted, or 0.
	Learned float64
}

// Receipt identifies a granted turn for Finish. The zero value is for a request that has had none.
type Receipt struct {
	request *Request
	at      time.Time
}

// Result says why a request has left the queue.
type Result uint8

// The results.
const (
	// Unsuited means that no exit suits the request any more.
	Unsuited Result = iota
	Granted
	// MoveUp and TooLate mean that the turn would come after the deadline. With MoveUp, more exits would help.
	MoveUp
	TooLate
)

// Applies reports whether a request for a site must wait for a turn. A learned rate applies only to an inspected request.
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

// LacksExits reports whether the requests for a site have to wait for their turns, and more exits would shorten that wait.
func (q *Queue) LacksExits(key blocks.Key) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.sites.byKey[key]
	return s != nil && s.exitBound && s.isBacklogged
}

// Await blocks until the turn of r has come, or r has left the queue without one. It gives up when ctx ends or left reports true. A turn
// that the first response of the operator grants is taken even after the deadline. left is also called from other goroutines, and must
// neither block nor call the Queue.
func (q *Queue) Await(ctx context.Context, r *Request, left func() bool) Turn {
	start, k := q.o.Clock.Now(), q.enqueue(r, left)
	giveUp := policy.Later(r.Deadline, start).Add(operatorclient.CallTimeout)
	givesUp := func() bool { return r.GivesUp != nil && r.GivesUp() }
	leaves := func() bool { return left() || givesUp() }
	for waiting := true; waiting; {
		patient := q.poller.Wait(ctx, k.done, giveUp, leaves) && !givesUp()
		waiting = q.stillQueued(k, patient, left())
	}
	for k.turn.Result == Granted && timing.Wait(ctx, q.o.Clock, nil, k.turn.Receipt.at) {
	}
	q.totalWait.Add(int64(q.o.Clock.Since(start)))
	return k.turn
}

// Finish says that the request with that turn has just ended, with its whole response or because its client has left.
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

// stillQueued reports whether k is in its line. It takes k out if the request is not patient any more, or its client has left.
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

// limit is a rate limit that shows what a site accepts.
type limit struct {
	blocks.Limit
	site blocks.Key
}

// Learn has a site paced from now on, and keeps l for the operator. Unlike the other methods, it may be called under a lock that
// Request.Offer takes. If too many are waiting to be taken in, l is dropped.
func (q *Queue) Learn(site blocks.Key, l blocks.Limit) {
	select {
	case q.learned <- limit{l, site}:
	default:
	}
}

func (q *Queue) takeLearnedLocked() {
	for len(q.learned) > 0 {
		l := <-q.learned
		s := q.sites.open(l.site, q.o.Clock.Now())
		if !s.learning {
			s.learningSince = q.o.Clock.Now()
		}
		s.learning = true
		l.Unpaced = !l.Began.After(s.learningSince)
		if len(s.limits) < maxLimits {
			s.limits = append(s.limits, l.Limit)
		}
	}
}

// SetConnected says whether the operator is delivering updates. One that has just begun to is asked at once.
func (q *Queue) SetConnected(connected bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.connected = connected
	q.retryAt = time.Time{}
}

// SetReplicas takes the number of gateways from the response to a report.
func (q *Queue) SetReplicas(n int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.connected { // an operator that is stopping counts too few
		q.replicas = n
	}
}

// sharesOperator reports whether the operator is running and may have other gateways. Their number is 0 until the first report.
func (q *Queue) sharesOperator() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.connected && q.replicas != 1
}

// AddDemand counts the requests that more exits would serve sooner as load on their proxies, by ID, so that an autoscaling pool grows.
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

// AddFindings adds the crawls whose clients leave while they are queued to r. It also forgets old timeouts, so it must be called regularly.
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

// Stats returns how many requests wait, and how long all earlier ones have waited.
func (q *Queue) Stats() (waiting int, totalWait time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.sites.waiting, time.Duration(q.totalWait.Load())
}
