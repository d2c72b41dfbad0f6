package requestlog

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
)

const (
	// maxMethod bounds the length of the method that is kept for a recent request.
	maxMethod = 16
	// maxHost bounds the length of the host that is kept for a recent request.
	maxHost = 253
)

// Log keeps the recent requests of each principal. It is safe for concurrent use. The zero value is
// empty.
type Log struct {
	mu          sync.Mutex
	byPrincipal map[string]*recent
	// last is the sequence number of the last request that has ended.
	last uint64
}

// recent has the last requests of one principal. The requests that had trouble are kept in a
// separate ring, so that the smooth requests of a fast crawl do not push them out.
type recent struct {
	smooth   ring
	troubled ring
}

// ring is a ring buffer of at most gatewayapi.MaxRecent entries. Once it is full, next is the index
// of the oldest entry.
type ring struct {
	entries []entry
	next    int
}

// entry is a request that has ended. The entry that overwrites it in the ring reuses its slices, so
// that keeping a request allocates nothing.
type entry struct {
	number  uint64
	arrived time.Time
	ended   time.Time
	waited  time.Duration
	// method is a copy of the request's method. This field and the next three are copies, because
	// the originals would keep the whole head of the request in memory.
	method  []byte
	host    []byte
	path    []byte
	session []byte
	ending  gatewayapi.Ending
	moved   gatewayapi.MoveCause
	tries   []try
	details *details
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

// Add keeps a request that has ended.
func (l *Log) Add(principal, session, host string, r *Record, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	own := l.byPrincipal[principal]
	if own == nil {
		own = &recent{}
		if l.byPrincipal == nil {
			l.byPrincipal = map[string]*recent{}
		}
		l.byPrincipal[principal] = own
	}

	kept := &own.troubled
	if r.HasSucceeded() && len(r.tries) == 1 && r.Moved == "" && r.details == nil {
		kept = &own.smooth
	}
	l.last++

	e := kept.push()
	e.number = l.last
	e.arrived = r.Arrived
	e.ended = now
	e.waited = r.waited
	e.method = append(e.method[:0], r.method[:min(len(r.method), maxMethod)]...)
	e.host = append(e.host[:0], host[:min(len(host), maxHost)]...)
	e.path = append(e.path[:0], r.path...)
	e.session = append(e.session[:0], session...)
	e.ending = r.Ending
	e.moved = r.Moved
	e.tries = append(e.tries[:0], r.tries...)
	e.details = r.details.clone()
}

// matches reports whether the request e matches the query q. It is enough that one of the request's
// tries has the result which q asks for, so that blocks show although retries have hidden them from
// the client.
func (e *entry) matches(q *gatewayapi.RecentQuery) bool {
	subdomain, within := bytes.CutSuffix(e.host, []byte(q.Site))
	switch {
	case q.Site != "" && (!within || len(subdomain) > 0 && subdomain[len(subdomain)-1] != '.'):
		return false
	case q.Session != "" && q.Session != string(e.session):
		return false
	}

	return q.Result == "" || e.ending.Result == q.Result || slices.ContainsFunc(e.tries, func(t try) bool {
		return t.Result == q.Result
	})
}

func (e *entry) describe(principal string, now time.Time) gatewayapi.RecentRequest {
	text := func(b []byte) string { return strings.ToValidUTF8(string(b), "\uFFFD") }
	out := gatewayapi.RecentRequest{
		Age: gatewayapi.MillisOf(now.Sub(e.ended)), Took: gatewayapi.MillisOf(e.ended.Sub(e.arrived)),
		Principal: principal, Session: string(e.session),
		Method: text(e.method), Host: text(e.host), Path: text(e.path),
		Ending: e.ending, Moved: e.moved,
		Waited: gatewayapi.MillisOf(e.waited),
	}
	if d := e.details; d != nil {
		out.Omitted = d.omitted
		out.StopRule = d.stopRule
		out.ExitRule = d.exitRule
		out.Own, out.OmittedOwn = d.own.describe()
	}

	for _, t := range e.tries {
		described := gatewayapi.RecentTry{
			Proxy: t.Proxy.Name, Group: t.Proxy.Group, Exit: t.Exit, Tier: t.Proxy.Tier,
			Ending: t.Ending, Kind: t.Kind, Class: t.Class,
			Began: gatewayapi.MillisOf(t.Began.Sub(e.arrived)), Took: gatewayapi.MillisOf(t.Took),
			Waited: gatewayapi.MillisOf(t.waited), RetryAfter: gatewayapi.MillisOf(t.RetryAfter),
		}
		if t.decisions != nil {
			t.decisions.describe(&described)
		}
		out.Tries = append(out.Tries, described)
	}
	return out
}

// match is a request that matches a query.
type match struct {
	number uint64
	gatewayapi.RecentRequest
}

// Search returns the recent requests that match q. It takes the mutex once for each principal.
func (l *Log) Search(q gatewayapi.RecentQuery, now time.Time) *gatewayapi.RecentResponse {
	principals, last := l.principals()
	q.Limit = min(max(q.Limit, 1), gatewayapi.MaxRecent)
	var found []match
	for _, principal := range principals {
		if q.Principal != "" && q.Principal != principal {
			continue
		}

		found = append(found, l.recentOf(principal, &q, last, now)...)
		slices.SortFunc(found, func(a, b match) int { return cmp.Compare(a.number, b.number) })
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

// Requesters returns, for each host of an observer's query, the principals with a request to it in the
// log. It takes the mutex once for each principal.
func (l *Log) Requesters(q *gatewayapi.RecentQuery) map[string][]string {
	if q.Principal != "" {
		return nil
	}

	byHost := make(map[string][]string, len(q.Hosts))
	for _, host := range q.Hosts {
		byHost[host] = nil
	}
	principals, _ := l.principals()
	for _, principal := range principals {
		l.addRequester(principal, byHost)
	}
	return byHost
}

func (l *Log) addRequester(principal string, byHost map[string][]string) {
	l.mu.Lock()
	defer l.mu.Unlock()

	own := l.byPrincipal[principal]
	for _, r := range []*ring{&own.smooth, &own.troubled} {
		for i := range r.entries {
			host := r.entries[i].host
			if known, isWanted := byHost[string(host)]; isWanted && !slices.Contains(known, principal) {
				byHost[string(host)] = append(known, principal)
			}
		}
	}
}

// principals returns the principals that have requests in the log, and the sequence number of the
// last request that has ended.
func (l *Log) principals() (names []string, last uint64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Collect(maps.Keys(l.byPrincipal)), l.last
}

// recentOf returns the newest requests of principal that match q, up to the sequence number last.
// It can return twice as many as q.Limit.
func (l *Log) recentOf(principal string, q *gatewayapi.RecentQuery, last uint64, now time.Time) (found []match) {
	l.mu.Lock()
	defer l.mu.Unlock()

	all := l.byPrincipal[principal]
	for _, r := range []*ring{&all.smooth, &all.troubled} {
		most := len(found) + q.Limit
		for i := len(r.entries) - 1; i >= 0 && len(found) < most; i-- {
			e := &r.entries[(r.next+i)%len(r.entries)]
			if e.number <= q.After {
				break
			}
			if e.number <= last && e.matches(q) {
				found = append(found, match{e.number, e.describe(principal, now)})
			}
		}
	}
	return found
}
