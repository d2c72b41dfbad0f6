package resume

import "github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/pipeline"

// budget bounds the requests for one body. Each of them counts, except one that has continued the
// body by leastProgress.
type budget struct {
	limit, spent int
	// stated says that the Site states its maxTries, which then covers the tries of the retry loop too.
	stated bool
	// wasted says that a request has been fruitless since the first response.
	wasted bool
}

// newBudget follows the first response to req.
func newBudget(req *pipeline.Request) *budget {
	governing := req.LastTry.Site()
	b := &budget{limit: governing.MaxTries(), spent: 1, stated: governing.StatesMaxTries()}
	if !b.stated { // the retry loop has its last resort too
		b.limit++
	}
	b.addRetries(req)
	return b
}

// allows reports whether another request may be sent. A body goes on while each request advances
// it, even after the last try of the retry loop.
func (b *budget) allows() bool { return b.spent < b.limit || !b.wasted }

// maxTries returns the pipeline.Request.MaxTries of the next request.
func (b *budget) maxTries() int {
	if !b.stated {
		return 0
	}
	return max(b.limit-b.spent, 1)
}

// addRetries counts the tries that req has needed before its response.
func (b *budget) addRetries(req *pipeline.Request) {
	if b.stated {
		b.spent += req.Spent
	}
}

// waste follows something fruitless, for which n requests have not been counted yet.
func (b *budget) waste(n int) {
	b.spent += n
	b.wasted = true
}
