package send

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// checksAtOnce is how many page checks a principal may cause at a host in a burst. A page check
	// is a request that the gateway itself sends for a known page.
	checksAtOnce = 5
	// checksOfAll is the burst of page checks for a principal and a host that the gateway's replicas
	// divide among them. A replica's share is at most checksAtOnce, and at least one check.
	checksOfAll = 10
	// requestsPerCheck is how many requests to a host earn a principal another page check there.
	requestsPerCheck = 20
	// maxAccounts bounds the hosts for which the gateway remembers how many page checks one
	// principal has caused.
	maxAccounts = 4096
)

type account struct {
	principal string
	host      string
}

func accountOf(t *exits.Try) account {
	key := t.UsageKey()
	return account{principal: key.Principal, host: key.Target}
}

// checkBudget bounds the page checks, which are requests that the gateway sends on its own as a
// precaution. One budget covers all rules that ask for such checks. It is safe for concurrent use,
// and the zero value is full.
type checkBudget struct {
	// replicas counts the gateways, or is 0 if that is not known yet.
	replicas atomic.Int64

	mu sync.Mutex
	// debts has, for each principal and host, the number of client requests that would refill the
	// budget for page checks. A full budget has no entry, so that a broad crawl needs no memory.
	debts fair.LRU[account, int]
}

// spend reports whether the principal in a may cause another page check at the host in a, and
// counts the check if so.
func (b *checkBudget) spend(a account) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	debt := b.debts.Get(a) + requestsPerCheck
	if debt > b.mostDebt() {
		return false
	}

	a.host = strings.Clone(a.host) // The copy keeps the request's head from staying in memory.
	b.debts.Put(a.principal, a, debt, 1)
	b.debts.Trim(a.principal, maxAccounts)
	return true
}

func (b *checkBudget) mostDebt() int {
	share := checksOfAll * requestsPerCheck / max(int(b.replicas.Load()), 1)
	return min(max(share, requestsPerCheck), checksAtOnce*requestsPerCheck)
}

// earn adds to the budget for page checks of the principal and host in a. It is called for each
// request of a client.
func (b *checkBudget) earn(a account) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if debt := b.debts.Get(a); debt > 1 {
		b.debts.Put(a.principal, a, debt-1, 1)
	} else {
		b.debts.Delete(a)
	}
}
