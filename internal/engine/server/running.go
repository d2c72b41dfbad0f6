package server

import (
	"net/http"
	"strings"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// runningRequests counts the requests that are being served. Each occupies a connection that no
// other client can take.
type runningRequests struct {
	mu     sync.Mutex
	counts fair.Counts
}

// enter counts a request as running. It returns false instead if the principal already has its fair
// share of limit.
func (rr *runningRequests) enter(principal string, limit int) bool {
	rr.mu.Lock()
	defer rr.mu.Unlock()
	if !rr.counts.HasRoom(principal, limit, true) {
		return false
	}
	rr.counts.Add(principal, 1)
	return true
}

func (rr *runningRequests) leave(principal string) {
	rr.mu.Lock()
	defer rr.mu.Unlock()
	rr.counts.Add(principal, -1)
}

// fairlyShared keeps one of several principals from occupying every connection with slow requests.
func (m *middleware) fairlyShared(next handler) handler {
	return func(x *exchange, r *http.Request) {
		if !x.shared || !strings.HasPrefix(r.URL.Path, "/v1/") {
			next(x, r)
			return
		}

		if !m.running.enter(x.principal.Name, m.o.MaxConnections) {
			x.Header().Set("Connection", "close")
			x.fail(&apiError{
				http.StatusServiceUnavailable, "overloaded",
				"this principal has too many requests in progress; retry later",
			})
			return
		}
		defer m.running.leave(x.principal.Name)
		next(x, r)
	}
}
