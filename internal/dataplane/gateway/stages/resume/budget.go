package resume

import "github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"

// budget bounds the requests that are sent to complete one response body. Every request counts,
// except a request that has continued the body by at least leastProgress bytes.
type budget struct {
	limit int
	spent int
	// stated says that the Site sets maxTries explicitly. The limit then covers the tries of the
	// retry loop too.
	stated bool
	// wasted says that, since the first response, some request has failed to advance the body
	// enough.
	wasted bool
}

// newBudget returns the budget for the body of the first response to req.
func newBudget(req *pipeline.Request) *budget {
	governing := req.LastTry.Site()
	b := &budget{limit: governing.MaxTries(), spent: 1, stated: governing.StatesMaxTries()}
	if !b.stated { // One more request is allowed, just as the retry loop has one try as a last resort.
		b.limit++
	}
	b.addRetries(req)
	return b
}

// allows reports whether another request may be sent. As long as each request advances the body,
// the download may continue, even after the last try of the retry loop.
func (b *budget) allows() bool { return b.spent < b.limit || !b.wasted }

// maxTries returns how many tries the next request for the body may have, for
// pipeline.Request.MaxTries. It is 0 unless the Site sets maxTries explicitly.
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

// waste records that a request has failed to advance the body enough. n is the number of requests
// that have not been counted yet.
func (b *budget) waste(n int) {
	b.spent += n
	b.wasted = true
}
