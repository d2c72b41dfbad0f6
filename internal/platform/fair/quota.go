package fair

import "sync"

// Quota divides an amount, such as bytes of memory, among principals (authenticated clients). It is
// safe for concurrent use.
type Quota struct {
	Limit int
	// Shared reports whether there are several principals.
	Shared func() bool
	// Allows, unless it is nil, is a further check that must pass before principal may take the
	// amount n. It may call Used.
	Allows func(principal string, n int) bool

	mu    sync.Mutex
	taken Counts
}

// Account is the handle through which one principal (an authenticated client) takes from a Quota
// and returns to it. Its methods do not block.
type Account struct {
	quota     *Quota
	principal string
}

// Of returns the account of principal.
func (q *Quota) Of(principal string) Account { return Account{q, principal} }

// Used returns the total amount that all principals have taken.
func (q *Quota) Used() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.taken.total
}

// Take takes the amount n from the quota. If there is no room for all of n, it takes nothing and
// returns false.
func (a Account) Take(n int) bool {
	q := a.quota
	if q.Allows != nil && !q.Allows(a.principal, n) {
		return false
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	fits := q.taken.HasRoom(a.principal, q.Limit-n+1, q.Shared())
	if fits {
		q.taken.Add(a.principal, n)
	}
	return fits
}

// TakeUpTo is like Take for a caller that can work with less than n, and returns the amount taken.
// It takes at most a quarter of the free amount, so that later callers get something too.
func (a Account) TakeUpTo(n int) int {
	n = min(n, (a.quota.Limit-a.quota.Used())/4)
	if !a.Take(n) {
		return 0
	}
	return n
}

// Release returns the amount n to the quota.
func (a Account) Release(n int) {
	if n == 0 {
		return
	}
	a.quota.mu.Lock()
	defer a.quota.mu.Unlock()
	a.quota.taken.Add(a.principal, -n)
}
