package exits

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// waitingRequests are those that wait for an exit.
type waitingRequests struct {
	all    map[*request]struct{}
	byHost map[string]int
}

func newWaitingRequests() waitingRequests {
	return waitingRequests{all: map[*request]struct{}{}, byHost: map[string]int{}}
}

func (w *waitingRequests) add(r *request, cause gatewayapi.WaitCause, now time.Time) {
	if r.query.Peer == nobody {
		return
	}
	if r.waitsFor == "" {
		w.all[r] = struct{}{}
		w.byHost[r.query.Host]++
	}
	r.waitsFor = cause
	r.waited = cmp.Or(r.waited, now)
}

func (w *waitingRequests) remove(r *request) {
	r.waitsFor = ""
	delete(w.all, r)
	w.byHost[r.query.Host]--
	if w.byHost[r.query.Host] == 0 {
		delete(w.byHost, r.query.Host)
	}
}

// report sums them up. With several principals, each gets its share of the room.
func (w *waitingRequests) report(shared bool, now time.Time) (rows []gatewayapi.Waiting) {
	var counts fair.Counts
	index := map[gatewayapi.Waiting]int{}
	for r := range w.all {
		key := gatewayapi.Waiting{Principal: r.query.Client.Principal, Host: r.query.Host, Cause: r.waitsFor}
		i, known := index[key]
		if !known && !counts.Take(key.Principal, gatewayapi.MaxWaiting, shared) {
			continue
		}
		if !known {
			i = len(rows)
			index[key] = i
			rows = append(rows, key)
		}
		rows[i].Count++
		rows[i].Longest = max(rows[i].Longest, gatewayapi.MillisOf(now.Sub(r.waited)))
	}
	return rows
}
