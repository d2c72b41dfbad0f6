package pacing

import (
	"container/list"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// maxPacedSites bounds the sites that are remembered without a waiting request.
	maxPacedSites = 20_000
	// pacedRetention is how long such a site is remembered. Only a site with a learned rate needs more than a moment.
	pacedRetention, learningRetention = time.Minute, time.Hour
	// rememberedFor is how long a learned rate is offered to a new leader. The old one would have forgotten an unused rate by then.
	rememberedFor = 6 * time.Minute
)

// pacedSites has the requests that wait for their turn.
type pacedSites struct {
	byKey map[blocks.Key]*pacedSite
	// busy are the sites that have lines.
	busy       map[*pacedSite]struct{}
	waiting    int
	departures departures
}

type pacedSite struct {
	key  blocks.Key
	host string
	// rate is that of the last Request.
	rate  site.Rate
	lines map[Line]*line
	// askAt is when the operator is asked next.
	askAt time.Time
	// learning says that the site has limited a request, and that the operator has not forgotten its rate since.
	learning bool
	// learningSince is when a limit of this gateway has last begun that.
	learningSince time.Time
	limits        []blocks.Limit
	// known, remembered and sharers are from the operator's last response, at answered.
	known      pace.Handover
	remembered *gatewayapi.LearnedRate
	sharers    int
	answered   time.Time
	used       time.Time
	// aloneShare is the part of the rates with which the gateway paces the site alone, or 0.
	aloneShare float64
	// exitBound says that more exits would shorten the wait.
	exitBound bool
	// isBacklogged says that the last round has left a request without an immediate turn.
	isBacklogged bool
}

// line has tickets in the order of their arrival.
type line struct {
	key       Line
	site      *pacedSite
	principal string
	tickets   list.List
	// offered are the exits that the operator was last asked about.
	offered []Exit
}

// ticket is the place of a request in its line.
type ticket struct {
	*Request
	// done is closed when turn is set, and line is nil from then on.
	done    chan struct{}
	turn    Turn
	line    *line
	element *list.Element
	// left reports whether the client has left. The request has been in its line since queued.
	left   func() bool
	queued time.Time
}

func ticketOf(e *list.Element) *ticket {
	k, _ := e.Value.(*ticket)
	return k
}

func (ln *line) first() *ticket { return ticketOf(ln.tickets.Front()) }

// since orders the lines of a site.
func (k *ticket) since() time.Time {
	if k.Line.Priority == Control {
		return time.Time{}
	}
	return k.Arrived
}

// isAbandoned reports whether the client has left. A new request is not asked, so that a client that has only closed its sending half
// is served if it need not wait.
func (k *ticket) isAbandoned(now time.Time) bool {
	return now.Sub(k.queued) >= timing.Recheck && k.left()
}

func newPacedSites() pacedSites {
	return pacedSites{byKey: map[blocks.Key]*pacedSite{}, busy: map[*pacedSite]struct{}{}}
}

func (all *pacedSites) open(key blocks.Key, now time.Time) *pacedSite {
	s := all.byKey[key]
	if s == nil {
		all.makeRoom()
		s = &pacedSite{key: key, lines: map[Line]*line{}}
		all.byKey[key] = s
	}
	s.used = now
	return s
}

// makeRoom forgets a site without lines if there are too many. That costs at most another rate limit.
func (all *pacedSites) makeRoom() {
	for key, s := range all.byKey {
		if len(all.byKey)-len(all.busy) < maxPacedSites {
			return
		}
		if len(s.lines) == 0 {
			delete(all.byKey, key)
		}
	}
}

func (all *pacedSites) sweep(now time.Time) {
	maps.DeleteFunc(all.byKey, func(_ blocks.Key, s *pacedSite) bool {
		unused := now.Sub(s.used)
		return len(s.lines) == 0 && (unused > learningRetention || unused > pacedRetention && !s.learning)
	})
}

// add gives r a ticket for s.
func (all *pacedSites) add(s *pacedSite, r *Request, left func() bool, now time.Time) *ticket {
	ln := s.lines[r.Line]
	if ln == nil {
		ln = &line{key: r.Line, site: s, principal: r.Principal}
		s.lines[r.Line] = ln
		all.busy[s] = struct{}{}
	}
	k := &ticket{Request: r, done: make(chan struct{}), line: ln, left: left, queued: now}
	k.element = ln.tickets.PushBack(k)
	for e := k.element.Prev(); e != nil && ticketOf(e).Arrived.After(k.Arrived); e = k.element.Prev() {
		ln.tickets.MoveBefore(k.element, e)
	}
	all.waiting++
	return k
}

// dismiss takes k out of its line and wakes its request.
func (all *pacedSites) dismiss(k *ticket, turn Turn) {
	ln, s := k.line, k.line.site
	ln.tickets.Remove(k.element)
	k.line = nil
	k.turn = turn
	close(k.done)
	all.waiting--
	if ln.tickets.Len() == 0 {
		delete(s.lines, ln.key)
	}
	if len(s.lines) == 0 {
		delete(all.busy, s)
	}
}

// abandon dismisses a request whose client has left.
func (all *pacedSites) abandon(k *ticket, now time.Time) {
	all.departures.add(k.Request, all.waitingIn(k.crawl()), now)
	all.dismiss(k, Turn{Result: TooLate, RetryAfter: time.Second})
}

func (all *pacedSites) waitingIn(crawl crawlKey) (waiting int) {
	s := all.byKey[crawl.site]
	if s == nil {
		return 0
	}
	for _, ln := range s.lines {
		if ln.principal == crawl.principal {
			waiting += ln.tickets.Len()
		}
	}
	return waiting
}

// sort puts the line first that should get a turn which several could take.
func (all *pacedSites) sort(lines []*line, now time.Time) {
	candidates := make([]candidate, len(lines))
	for i, ln := range lines {
		candidates[i] = all.departures.next(ln, pace.Far, now)
	}
	slices.SortFunc(candidates, candidate.compare)
	for i, c := range candidates {
		lines[i] = c.line
	}
}

// serve gives turns to the requests of ln. learned is as in Turn.
func (all *pacedSites) serve(ln *line, turns []gatewayapi.Turn, learned float64, now time.Time) {
	for len(turns) > 0 && ln.tickets.Len() > 0 {
		delay := turns[0].After.Duration()
		k := all.departures.next(ln, delay, now).ticket
		if k.isAbandoned(now) {
			all.abandon(k, now)
			continue
		}
		at := now.Add(delay)
		ln.site.known.LastTurn = policy.Later(ln.site.known.LastTurn, at)
		all.departures.addTurn(k.Request)
		all.dismiss(k, Turn{Result: Granted, Exit: ln.offered[turns[0].Exit], Receipt: Receipt{k.Request, at}, Learned: learned})
		turns = turns[1:]
	}
}

// refuseLate refuses the requests of ln whose turn cannot come in time. The first turn is after next, and each further one at least
// interval later. If more exits would help, a request moves up a tier, or else waits for as long as it may for a pool to grow.
func (all *pacedSites) refuseLate(ln *line, next, interval time.Duration, now time.Time) {
	mayImprove := ln.site.exitBound && ln.key.Exit == "" && slices.ContainsFunc(ln.offered, func(e Exit) bool { return e.InPool })
	for e := ln.tickets.Front(); e != nil; {
		k := ticketOf(e)
		e = e.Next()
		switch late := now.Add(next).After(k.Deadline.Add(pace.Far)); {
		case late && ln.site.exitBound && k.MayMoveUp:
			all.dismiss(k, Turn{Result: MoveUp})
		case late && (!mayImprove || now.After(k.Deadline)):
			all.dismiss(k, Turn{Result: TooLate, RetryAfter: next})
		default:
			next += interval
		}
	}
}
