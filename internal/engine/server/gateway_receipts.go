package server

import (
	"maps"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

// receiptMemory is how long a gateway's usageReceipt is kept after the gateway last sent rows of usage.
const receiptMemory = time.Hour

// usageReceipts remembers which rows of usage have been counted, because a gateway repeats them if
// a response is lost or late. The zero value is empty.
type usageReceipts struct {
	mu        sync.Mutex
	byGateway map[string]usageReceipt
}

type usageReceipt struct {
	// next is the sequence number of the gateway's first usage row that has not been counted.
	next uint64
	seen time.Time
}

// uncounted returns the usage rows of r that no earlier call has returned. Reports can arrive in
// any order.
func (u *usageReceipts) uncounted(gateway string, r *gatewayapi.Report, now time.Time) []gatewayapi.Usage {
	if len(r.Usage) == 0 {
		return nil
	}

	u.mu.Lock()
	defer u.mu.Unlock()

	if u.byGateway == nil {
		u.byGateway = map[string]usageReceipt{}
	}
	last, known := u.byGateway[gateway]
	if !known {
		maps.DeleteFunc(u.byGateway, func(_ string, old usageReceipt) bool { return now.Sub(old.seen) > receiptMemory })
	}

	rows := uint64(len(r.Usage))
	u.byGateway[gateway] = usageReceipt{next: max(last.next, r.FirstUsage+rows), seen: now}
	if last.next <= r.FirstUsage {
		return r.Usage
	}
	return r.Usage[min(last.next-r.FirstUsage, rows):]
}
