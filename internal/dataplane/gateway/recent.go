package gateway

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
)

const (
	// maxMethod bounds the method of a recent request, and maxHost its host.
	maxMethod, maxHost = 16, 253
	// maxRecentQueries bounds the operator's queries that wait for their response. It gets none for a further one.
	maxRecentQueries = 64
)

// recent has the last requests of one principal. Those that had trouble are kept apart, so that a fast crawl does not push them out. The
// gateway's mutex guards it.
type recent struct{ smooth, troubled ring }

// ring has at most gatewayapi.MaxRecent entries. Once it is full, next is the oldest.
type ring struct {
	entries []entry
	next    int
}

// entry is a request that has ended. Its successor in the ring reuses its slices, so that keeping a request allocates nothing.
type entry struct {
	number         uint64
	arrived, ended time.Time
	// The texts are copies, because the originals would keep the whole head of the request in memory.
	method, host, path, session []byte
	ending                      gatewayapi.Ending
	episodes                    []episode
	omitted                     int
}

func (r *ring) push() *entry {
	if len(r.entries) < gatewayapi.MaxRecent {
		r.entries = append(r.entries, entry{})
		return &r.entries[len(r.entries)-1]
	}
	e := &r.entries[r.next]
	r.next = (r.next + 1) % len(r.entries)
	return e
}

// rememberLocked adds the request of r, which has ended, to the recent ones.
func (g *Gateway) rememberLocked(r *route, now time.Time) {
	s, kept := &r.story, &r.account.recent.troubled
	if result := s.ending.Result; len(s.episodes) == 1 && (result == gatewayapi.OK || result == gatewayapi.Relayed) {
		kept = &r.account.recent.smooth
	}
	g.remembered++
	e := kept.push()
	e.number = g.remembered
	e.arrived = s.arrived
	e.ended = now
	e.method = append(e.method[:0], s.method[:min(len(s.method), maxMethod)]...)
	e.host = append(e.host[:0], r.host[:min(len(r.host), maxHost)]...)
	e.path = append(e.path[:0], s.path...)
	e.session = append(e.session[:0], r.session...)
	e.ending = s.ending
	e.episodes = append(e.episodes[:0], s.episodes...)
	e.omitted = s.omitted
}

// matches also accepts a request of which only a try has the result, so that blocks show although retries have hidden them from the client.
func (e *entry) matches(q *gatewayapi.RecentQuery) bool {
	subdomain, within := bytes.CutSuffix(e.host, []byte(q.Site))
	switch {
	case q.Site != "" && (!within || len(subdomain) > 0 && subdomain[len(subdomain)-1] != '.'):
		return false
	case q.Session != "" && q.Session != string(e.session):
		return false
	}
	return q.Result == "" || e.ending.Result == q.Result || slices.ContainsFunc(e.episodes, func(ep episode) bool { return ep.Result == q.Result })
}

var verdictNames = map[blocks.Verdict]string{blocks.Refused: "refused", blocks.Forbidden: "forbidden", blocks.Unknown: "unknown"}

func (e *entry) describe(principal string, now time.Time) gatewayapi.RecentRequest {
	text := func(b []byte) string { return strings.ToValidUTF8(string(b), "\uFFFD") }
	out := gatewayapi.RecentRequest{
		Age: gatewayapi.MillisOf(now.Sub(e.ended)), Took: gatewayapi.MillisOf(e.ended.Sub(e.arrived)), Principal: principal, Session: string(e.session),
		Method: text(e.method), Host: text(e.host), Path: text(e.path), Ending: e.ending, Omitted: e.omitted,
	}
	for _, ep := range e.episodes {
		out.Tries = append(out.Tries, gatewayapi.RecentTry{
			Proxy: ep.spec.Name, Group: ep.spec.Group, Exit: ep.exit, Tier: ep.spec.Tier, Ending: ep.Ending, Verdict: verdictNames[ep.verdict],
		})
	}
	return out
}

// finding is a request that matches a query.
type finding struct {
	number uint64
	gatewayapi.RecentRequest
}

// searchRecent responds to q. It takes the mutex once for each principal.
func (g *Gateway) searchRecent(q gatewayapi.RecentQuery) *gatewayapi.RecentResponse {
	principals, last := g.principals()
	q.Limit = min(max(q.Limit, 1), gatewayapi.MaxRecent)
	var found []finding
	for _, principal := range principals {
		if q.Principal != "" && q.Principal != principal {
			continue
		}
		found = append(found, g.recentOf(principal, &q, last)...)
		slices.SortFunc(found, func(a, b finding) int { return cmp.Compare(a.number, b.number) })
		if surplus := len(found) - q.Limit; surplus > 0 {
			q.After = found[surplus-1].number
			found = found[surplus:]
		}
	}
	resp := &gatewayapi.RecentResponse{ID: q.ID, Last: last}
	for _, f := range found {
		resp.Requests = append(resp.Requests, f.RecentRequest)
	}
	return resp
}

// principals returns those that have been admitted, and the number of the last request that has ended.
func (g *Gateway) principals() (names []string, last uint64) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return slices.Collect(maps.Keys(g.accounts)), g.remembered
}

// recentOf returns the newest requests of principal that match q, up to the number last. It can return twice the limit.
func (g *Gateway) recentOf(principal string, q *gatewayapi.RecentQuery, last uint64) (found []finding) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now, all := g.o.Clock.Now(), &g.accounts[principal].recent
	for _, r := range []*ring{&all.smooth, &all.troubled} {
		most := len(found) + q.Limit
		for i := len(r.entries) - 1; i >= 0 && len(found) < most; i-- {
			e := &r.entries[(r.next+i)%len(r.entries)]
			if e.number <= q.After {
				break
			}
			if e.number <= last && e.matches(q) {
				found = append(found, finding{e.number, e.describe(principal, now)})
			}
		}
	}
	return found
}

// answerQueries responds to the operator's queries for recent requests until ctx ends.
func (g *Gateway) answerQueries(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case q := <-g.queries:
			_ = g.operator.recent(ctx, g.searchRecent(q)) // the operator tells its client that a gateway is missing
		}
	}
}

// queueQueries does not block.
func (g *Gateway) queueQueries(queries []gatewayapi.RecentQuery) {
	for _, q := range queries {
		select {
		case g.queries <- q:
		default:
		}
	}
}
