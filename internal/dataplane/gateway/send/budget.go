package send

import (
	"strings"
	"sync"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// checksAtOnce is how many page checks a principal may cause at a host in a burst.
	checksAtOnce = 5
	// checksOfAll is the burst that several replicas divide among them instead. Each replica may
	// still send one check.
	checksOfAll = 10
	// requestsPerCheck is how many requests earn a principal another page check at a host.
	requestsPerCheck = 20
	// maxAccounts bounds the hosts for which one principal's use of the budget for page checks is
	// remembered.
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

// checkBudget bounds the page checks of all rules together. It is safe for concurrent use, and the
// zero value is full.
type checkBudget struct {
	// replicas counts the gateways, or is 0 if that is not known yet.
	replicas atomic.Int64

	mu sync.Mutex
	// debts has, for each principal and host, the number of requests that would fill the budget
	// again. A full budget has no entry, so that a broad crawl needs no memory.
	debts fair.LRU[account, int]
}

// spend reports whether a check may be sent, and counts it if so.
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

// earn adds to the budget of the account a. It is called for each request of a client.
func (b *checkBudget) earn(a account) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if debt := b.debts.Get(a); debt > 1 {
		b.debts.Put(a.principal, a, debt-1, 1)
	} else {
		b.debts.Delete(a)
	}
}
