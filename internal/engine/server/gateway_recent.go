package server

import (
	"context"
	"crypto/rand"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// maxRecentQueries bounds the concurrent queries that wait for responses from gateways. One
	// principal may use half of them.
	maxRecentQueries = 16
	// recentTimeout is how long a query for recent requests waits for the gateways to respond.
	recentTimeout = time.Second
)

// recentReply is the response of one gateway, and when it arrived.
type recentReply struct {
	gatewayapi.RecentResponse
	gateway string
	at      time.Time
}

// pendingQuery is a query that waits for the responses of gateways. replies has room for one
// response from each awaited gateway.
type pendingQuery struct {
	awaited map[string]bool
	replies chan *recentReply
}

// recentQueries passes queries for recent requests to the gateways over their watch streams, and
// passes the responses back.
type recentQueries struct {
	running *slotLimiter
	timeout time.Duration

	mu      sync.Mutex
	watches map[string]chan gatewayapi.RecentQuery
	pending map[string]*pendingQuery
}

func newRecentQueries() *recentQueries {
	return &recentQueries{
		running: newSlotLimiter(maxRecentQueries), timeout: recentTimeout,
		watches: map[string]chan gatewayapi.RecentQuery{}, pending: map[string]*pendingQuery{},
	}
}

// subscribe returns the channel on which a gateway's watch stream receives queries. An earlier
// stream of the same gateway gets no more queries.
func (q *recentQueries) subscribe(gateway string) <-chan gatewayapi.RecentQuery {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.watches[gateway] = make(chan gatewayapi.RecentQuery, maxRecentQueries)
	return q.watches[gateway]
}

func (q *recentQueries) unsubscribe(gateway string, queries <-chan gatewayapi.RecentQuery) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.watches[gateway] == queries {
		delete(q.watches, gateway)
	}
}

// ask sends query to up to maxCursorGateways connected gateways, together with each gateway's
// position in cursor. It calls the function each for every response that arrives in time, and
// returns how many gateways are connected.
func (q *recentQueries) ask(
	ctx context.Context, query gatewayapi.RecentQuery, cursor recentCursor, each func(*recentReply),
) int {
	ctx, cancel := context.WithTimeout(ctx, q.timeout)
	defer cancel()

	query.ID = rand.Text()
	replies, connected := q.send(query, cursor)
	defer q.forget(query.ID)

	for range cap(replies) {
		select {
		case reply := <-replies:
			each(reply)
		case <-ctx.Done():
			return connected
		}
	}
	return connected
}

func (q *recentQueries) send(
	query gatewayapi.RecentQuery, cursor recentCursor,
) (replies <-chan *recentReply, connected int) {
	q.mu.Lock()
	defer q.mu.Unlock()

	gateways := slices.Sorted(maps.Keys(q.watches))
	awaited := map[string]bool{}
	for _, gateway := range gateways[:min(len(gateways), maxCursorGateways)] {
		query.After = cursor.after(gateway)
		select {
		case q.watches[gateway] <- query:
			awaited[gateway] = true
		default: // the gateway is not reading its watch stream, so it is skipped
		}
	}

	p := &pendingQuery{awaited: awaited, replies: make(chan *recentReply, len(awaited))}
	q.pending[query.ID] = p
	return p.replies, len(gateways)
}

func (q *recentQueries) forget(id string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	delete(q.pending, id)
}

// deliver passes a gateway's reply to the query that waits for it. It drops a reply that is late,
// repeated or from a gateway that was not asked.
func (q *recentQueries) deliver(reply *recentReply) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if p := q.pending[reply.ID]; p != nil && p.awaited[reply.gateway] {
		delete(p.awaited, reply.gateway)
		p.replies <- reply
	}
}

func (g *gatewayProtocol) takeRecent(x *exchange, r *http.Request, gateway string) {
	reply := &recentReply{gateway: gateway, at: x.began}
	if !readMessage(x, r, &reply.RecentResponse) {
		return
	}
	g.recent.deliver(reply)
	x.json(http.StatusOK, struct{}{})
}
