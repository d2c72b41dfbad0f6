package exits

import (
	"container/list"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// maxActive is how many requests of a waitQueue look for an exit. One would not be enough, because
// the requests differ in their deadlines and in the exits that they have tried.
const maxActive = 64

// waitQueues groups the requests that wait for the same exits. Only the first requests of each
// group look for an exit, so the cost of waiting is independent of the number of requests.
type waitQueues map[waitKey]*waitQueue

// waitKey is equal for the requests that wait for the same exits.
type waitKey struct {
	surveyKey
	session   string
	pin       string
	cause     gatewayapi.WaitCause
	inspected bool
}

// waitQueue has the requests that wait for the same exits. The first maxActive are active: they
// look for an exit again after each change and each timing.Recheck. The others sleep until an
// active request has left, or until their deadline. When exits become free, the active requests
// take them and leave, which wakes the others in the order of their arrival.
type waitQueue struct {
	key waitKey
	// active counts the requests in the queue that look for an exit themselves, and do not sleep.
	active int
	// sleeping has a *waitEntry for each request of the queue that is not actively looking for an
	// exit, the oldest first.
	sleeping list.List
}

// waitEntry is the entry of one request in a waitQueue. The zero value is in no queue.
type waitEntry struct {
	queue *waitQueue
	// element is the request's element in waitQueue.sleeping. It is nil while the request is
	// active, which means that it looks for an exit itself.
	element *list.Element
	// activated is signalled when a sleeping request becomes active.
	activated timing.Signal
}

func (e *waitEntry) isSleeping() bool { return e.element != nil }

// waitKey returns the key of the request's waitQueue. It reports false if the request waits for a
// reason of its own, and so can share no queue.
func (c *chooser) waitKey(cause gatewayapi.WaitCause) (_ waitKey, isCommon bool) {
	needsOwnSurvey := c.hasOwnStanding() || c.excludesProxies() && !c.sharesSurvey
	if needsOwnSurvey || c.request.Affinity != nil {
		return waitKey{}, false
	}
	return waitKey{
		surveyKey: c.surveyKey(c.need.Tiers.Allowed()), session: c.client.Session, pin: c.client.Pin,
		cause: cause, inspected: c.inspected(),
	}, true
}

// join puts e into the queue of key, unless it is there already.
func (all waitQueues) join(e *waitEntry, key waitKey) {
	if e.queue != nil && e.queue.key == key {
		return
	}
	all.leave(e)
	if all[key] == nil {
		all[key] = &waitQueue{key: key}
	}

	e.queue = all[key]
	if e.queue.active < maxActive {
		e.queue.active++
		return
	}
	e.activated = timing.NewSignal()
	e.element = e.queue.sleeping.PushBack(e)
}

// leave takes e out of its queue, if it is in one. If e was actively looking for an exit, the
// oldest sleeping request is woken to replace it.
func (all waitQueues) leave(e *waitEntry) {
	switch q := e.queue; {
	case q == nil:
	case e.isSleeping():
		q.sleeping.Remove(e.element)
	case q.sleeping.Len() > 0:
		next, _ := q.sleeping.Remove(q.sleeping.Front()).(*waitEntry)
		next.element = nil
		next.activated.Send()
	case q.active > 1:
		q.active--
	default:
		delete(all, q.key)
	}
	*e = waitEntry{}
}
