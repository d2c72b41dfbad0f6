package exits

import (
	"context"
	"slices"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/breadth"
)

// maxNextExits bounds the entries of all aheadQueues.
const maxNextExits = 1024

// nextExit is a proxy that was picked for a request which has not arrived yet.
type nextExit struct {
	// order is what the proxy was picked for.
	order *aheadOrder
	proxy *inventory.Proxy
	// stock is the proxy's OpenStock when it was picked. That value changes with the proxy.
	stock *transport.Stock

	// cancel stops the connecting. It is nil unless the proxy is still connecting.
	cancel context.CancelFunc
	// conn is nil while the proxy is connecting, and if the request will have to connect by itself.
	conn   transport.AheadConn
	expiry clock.Timer
	// isTaken says that a try has begun through the proxy, and may use conn.
	isTaken bool
}

func (e *nextExit) hasConnection() bool { return e.cancel != nil || e.conn != nil }

// suits reports whether the request of c may take e, given that it may use any exit of the tier for
// which isUsable is true.
func (e *nextExit) suits(c *candidates, tier policy.Tier, isUsable proxyTest) bool {
	p, isSameServer := e.proxy, c.request.Page.server() == e.order.request.Page.server()
	if e.cancel != nil || e.isTaken || p.Tier != tier || !isSameServer {
		return false
	}
	return c.isOpen(anyExitOf(p), forUseWithoutLease) && isUsable(p) && c.isOpen(anyExitOf(p), forFirstChoice)
}

// aheadQueues has the next exits of each principal and host. Those that have finished connecting are
// in the order in which they have finished. The zero value is empty.
type aheadQueues struct {
	byHost map[*breadth.Host][]*nextExit
	// byProxy has the same entries by their proxy.
	byProxy map[*inventory.Proxy][]*nextExit
	total   int
}

func (q *aheadQueues) hasRoom(h *breadth.Host) bool {
	return q.total < maxNextExits && len(q.byHost[h]) < breadth.MaxAhead
}

// hasConnection reports whether a connection to h is being opened or is waiting.
func (q *aheadQueues) hasConnection(h *breadth.Host) bool {
	return slices.ContainsFunc(q.byHost[h], (*nextExit).hasConnection)
}

// find returns the entry of any principal for that proxy and host, or nil.
func (q *aheadQueues) find(p *inventory.Proxy, host string) *nextExit {
	for _, e := range q.byProxy[p] {
		if e.order.request.Host == host {
			return e
		}
	}
	return nil
}

func (q *aheadQueues) add(e *nextExit) {
	if q.byHost == nil {
		q.byHost = map[*breadth.Host][]*nextExit{}
		q.byProxy = map[*inventory.Proxy][]*nextExit{}
	}
	h := e.order.request.crawled
	q.byHost[h] = append(q.byHost[h], e)
	q.byProxy[e.proxy] = append(q.byProxy[e.proxy], e)
	q.total++
}

// remove takes e out of its queue, but leaves its connection open. It reports whether e was queued.
func (q *aheadQueues) remove(e *nextExit) bool {
	if !removeFrom(q.byHost, e.order.request.crawled, e) {
		return false
	}

	removeFrom(q.byProxy, e.proxy, e)
	q.total--
	if e.expiry != nil {
		e.expiry.Stop()
	}
	return true
}

// removeFrom reports whether e was in the list with that key.
func removeFrom[K comparable](lists map[K][]*nextExit, key K, e *nextExit) bool {
	i := slices.Index(lists[key], e)
	if i < 0 {
		return false
	}
	if lists[key] = slices.Delete(lists[key], i, i+1); len(lists[key]) == 0 {
		delete(lists, key)
	}
	return true
}

// discard removes e, and closes its connection unless a request has got it.
func (q *aheadQueues) discard(e *nextExit) {
	switch {
	case !q.remove(e):
	case e.cancel != nil:
		e.cancel()
	case e.conn != nil:
		e.conn.Discard()
	}
}

func (q *aheadQueues) discardIf(which func(*nextExit) bool) {
	for _, queue := range q.byHost {
		for _, e := range slices.Clone(queue) {
			if which(e) {
				q.discard(e)
			}
		}
	}
}

// take returns the oldest entry that suits the request of c, or nil. The entry stays queued until
// the try has its connection or ends.
func (q *aheadQueues) take(c *candidates, tier policy.Tier, isUsable proxyTest) *nextExit {
	for _, e := range q.byHost[c.request.crawled] {
		if e.suits(c, tier, isUsable) {
			e.isTaken = true
			return e
		}
	}
	return nil
}

// makeWayFor is called when t begins. It closes a connection to the host of t that is waiting at the
// same proxy, because some sites allow each address only one.
func (q *aheadQueues) makeWayFor(t *Try) {
	if e := q.find(t.exit.Proxy, t.subject.Host); e != nil && !e.isTaken {
		q.discard(e)
	}
}

// release is called when t ends. If t was never sent, as when its request has entered a pacing queue
// instead, another request may take its entry.
func (q *aheadQueues) release(t *Try) {
	switch {
	case t.next == nil:
	case t.sent.IsZero():
		t.next.isTaken = false
	default:
		q.discard(t.next)
	}
}
