package audit

import (
	"net/http"
	"slices"
	"time"
)

const (
	// An exit counts as broken if failuresToBreak of its connections have failed within
	// failureWindow. A single failure can be chance.
	failuresToBreak, failureWindow = 2, time.Minute
	// longestCooldown is for how long a rejection can explain a move.
	longestCooldown = time.Hour
	// sessionLifetime is the default ttl, after which an unused session has ended.
	sessionLifetime = 10 * time.Minute
)

type session struct{ principal, id string }

// sessions returns the requests of each session, in the order in which they were made.
func (c *crawl) sessions() map[session][]*Request {
	all := map[session][]*Request{}
	for _, r := range c.requests {
		if r.Session != "" {
			s := session{r.Principal, r.Session}
			all[s] = append(all[s], r)
		}
	}
	return all
}

// move is the last visit of a session through one exit, and its first through the next.
type move struct{ from, to *Visit }

// movesOf returns the moves of one session. It ignores a visit through an exit that the session has
// already left, because a request can still be in flight through that exit.
func movesOf(requests []*Request) (moves []move) {
	var visits []*Visit
	for _, r := range requests {
		visits = append(visits, r.tries...)
	}
	slices.SortStableFunc(visits, func(a, b *Visit) int { return a.Sent.Compare(b.Sent) })

	var last *Visit
	used := map[string]bool{}
	for _, v := range visits {
		isNew := !used[v.Exit]
		if isNew && last != nil && v.Sent.Sub(last.Sent) < sessionLifetime {
			moves = append(moves, move{last, v})
		}
		if isNew || v.Exit == last.Exit {
			last = v
		}
		used[v.Exit] = true
	}
	return moves
}

func (c *crawl) sessionsKeepTheirExits(breach report) {
	for s, requests := range c.sessions() {
		for _, m := range movesOf(requests) {
			if exit, at := m.from.Exit, m.to.arrived; !c.wasBroken(exit, at) && !c.hadEnded(exit, at) && !c.wasRejected(exit, at, requests) {
				breach("the session %s has moved from %s to %s for %s%s, although its exit worked", s.id, exit, m.to.Exit, m.to.Host, m.to.URL)
			}
		}
	}
}

// wasBroken reports whether the exit counted as broken at that time. It looks back further than
// failureWindow, because a session can wait for its next exit.
func (c *crawl) wasBroken(exit string, at time.Time) bool {
	const longestWait = 5 * time.Minute
	failed := c.failures[exit]
	for i := failuresToBreak - 1; i < len(failed); i++ {
		age := at.Sub(failed[i])
		if age >= 0 && age <= longestWait && failed[i].Sub(failed[i+1-failuresToBreak]) <= failureWindow {
			return true
		}
	}
	return false
}

func (c *crawl) hadEnded(exit string, at time.Time) bool {
	if end, known := c.ends[exit]; known && !end.After(at) {
		return true
	}

	// A vendor's ID is older than its first visit, by the time that its first request spent waiting
	// and connecting.
	const firstRequest = time.Minute
	first := c.visits[slices.IndexFunc(c.visits, func(v *Visit) bool { return v.Exit == exit })]
	return c.IDLifetime > 0 && at.Sub(first.Sent) >= c.IDLifetime-firstRequest
}

// wasRejected reports whether the exit had been rejected, for any client, by a host that the
// session has requested other than as a third party of a page.
func (c *crawl) wasRejected(exit string, at time.Time, requests []*Request) bool {
	return slices.ContainsFunc(c.visits, func(v *Visit) bool {
		age := at.Sub(v.arrived)
		if v.Exit != exit || !v.rejected || age < 0 || age > longestCooldown {
			return false
		}
		return slices.ContainsFunc(requests, func(r *Request) bool { return r.Host == v.Host && !isThirdParty(r.Header) })
	})
}

// isThirdParty reports whether the header fields show a browser's request for a part of another
// site's page.
func isThirdParty(h http.Header) bool {
	return h.Get("Sec-Fetch-Site") == "cross-site" && h.Get("Sec-Fetch-Dest") != "document"
}

// movesAreTold checks that each move is reported to the client. The MovedField must be in a
// response between the last visit through the old exit and the first response through the new one.
func (c *crawl) movesAreTold(breach report) {
	for s, requests := range c.sessions() {
		for _, m := range movesOf(requests) {
			first := firstAnsweredThrough(m.to.Exit, requests)
			if first == nil || slices.ContainsFunc(requests, func(r *Request) bool { return c.mayHaveTold(r, m, first) }) {
				continue
			}
			breach("the session %s has moved from %s to %s, and the response for %s%s has not said so", s.id, m.from.Exit, m.to.Exit, first.Host, first.URL)
		}
	}
}

// firstAnsweredThrough returns the request whose response was the first to come through the exit,
// or nil.
func firstAnsweredThrough(exit string, requests []*Request) (first *Request) {
	for _, r := range requests {
		if r.answer == nil || r.answer.Exit != exit {
			continue
		}
		if first == nil || r.answered.Before(first.answered) {
			first = r
		}
	}
	return first
}

// mayHaveTold reports whether the response to r may have reported the move m. It also accepts a
// request whose client has left, because the gateway may have put the field into that response.
func (c *crawl) mayHaveTold(r *Request, m move, first *Request) bool {
	hasLeft := r.status == 0 && slices.ContainsFunc(r.tries, func(v *Visit) bool { return v.Exit == m.to.Exit })
	isInTime := !r.answered.Before(m.from.Sent) && r.answered.Sub(first.answered) <= c.Slack
	toldInTime := r.told && isInTime
	return hasLeft || toldInTime
}
