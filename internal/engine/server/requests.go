package server

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const defaultRecent = 100

// listRequests responds with the newest requests of all gateways, the oldest first.
func (s *trafficRoutes) listRequests(x *exchange, r *http.Request) {
	query, cursor, failure := parseRequests(r.URL.RawQuery)
	if failure != nil {
		x.fail(failure)
		return
	}

	query.Principal = x.principal.observed()
	page := recentPage{query: query, cursor: cursor}
	if !s.collect(r, x.principal.Name, &page) {
		x.Header().Set("Retry-After", retryAfter(time.Second))
		x.fail(&apiError{
			http.StatusServiceUnavailable, "overloaded",
			"too many queries for recent requests are in progress; retry later",
		})
		return
	}

	for _, request := range page.requests {
		for i := range request.Tries {
			request.Tries[i].Address = s.listedAddress(&x.principal, request.Tries[i].Proxy)
		}
	}

	gateways := fmt.Sprintf(`"gateways":%d,"silentGateways":%d`, page.connected, page.connected-page.responded)
	s.lists.write(x, r, "requests", len(page.requests), func(i int) any {
		return page.requests[i]
	}, page.cursor.token(), gateways)
}

// listedAddress returns the host and port of a proxy that was imported from a list, because the
// name of such a proxy is only a hash. It returns "" for other proxies, and for a proxy that is
// gone or that the principal may not see.
func (s *trafficRoutes) listedAddress(principal *Principal, proxy string) string {
	key, _ := parseObjectKey(proxy)
	p := s.o.Fleet.Get(key)
	if p == nil || p.Source == "" || p.Endpoint.Host == "" || !principal.sees(p) {
		return ""
	}
	return p.Endpoint.Address()
}

// collect fills page with the gateways' recent requests, or returns false if too many other queries
// are in progress.
func (s *trafficRoutes) collect(r *http.Request, principal string, page *recentPage) bool {
	leave, ok := s.recent.running.enter(r.Context(), principal, listPatience)
	if !ok {
		return false
	}
	defer leave()
	page.connected = s.recent.ask(r.Context(), page.query, page.cursor, page.add)
	return true
}

// recentPage merges the gateways' responses into one page of recent requests.
type recentPage struct {
	query     gatewayapi.RecentQuery
	cursor    recentCursor
	requests  []*client.RecentRequest
	connected int
	responded int
}

func (p *recentPage) add(reply *recentReply) {
	p.responded++
	p.cursor = p.cursor.advanced(reply.gateway, reply.Last)
	for _, request := range lastOf(reply.Requests, p.query.Limit) {
		if p.query.Principal == "" || request.Principal == p.query.Principal {
			p.requests = append(p.requests, viewOfRequest(&request, reply))
		}
	}

	slices.SortStableFunc(p.requests, func(a, b *client.RecentRequest) int {
		return cmp.Or(a.Time.Compare(b.Time), cmp.Compare(a.Gateway, b.Gateway))
	})
	p.requests = lastOf(p.requests, p.query.Limit)
}

func lastOf[T any](all []T, n int) []T { return all[max(0, len(all)-n):] }

func parseRequests(raw string) (q gatewayapi.RecentQuery, cursor recentCursor, failure *apiError) {
	params, failure := parameters(raw, "", "site", "result", "session", "limit", "continue")
	if failure != nil {
		return q, nil, failure
	}

	q.Limit = defaultRecent
	for name, value := range params {
		switch name {
		case "site":
			q.Site = value
			failure = target(name, value)
		case "result":
			q.Result = gatewayapi.RequestResult(value)
			failure = checkResult(q.Result)
		case "session":
			q.Session = value
			if !gatewayapi.ValidSession(value) {
				failure = invalid("session must be 1 to 64 URL-safe characters")
			}
		case "limit":
			q.Limit, failure = pageLimit(params)
		case "continue":
			cursor, failure = parseRecentCursor(value)
		}

		if failure != nil {
			return q, nil, failure
		}
	}
	return q, cursor, nil
}

func checkResult(o gatewayapi.RequestResult) *apiError {
	switch o {
	case gatewayapi.OK, gatewayapi.Banned, gatewayapi.RateLimited, gatewayapi.Relayed, gatewayapi.Failed:
		return nil
	default:
		return invalid("result must be ok, banned, rate_limited, relayed or failed")
	}
}
