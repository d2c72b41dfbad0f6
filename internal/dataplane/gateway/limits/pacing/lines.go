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
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// maxPacedSites limits how many sites are remembered although no request is waiting for them.
	maxPacedSites = 20_000
	// pacedRetention is how long a site without waiting requests is remembered. It is short,
	// because only a site with a learned rate needs to be remembered for longer.
	pacedRetention = time.Minute
	// learningRetention is how long a site without waiting requests is remembered if a rate has
	// been learned from its rate limits.
	learningRetention = time.Hour
	// rememberedFor is for how long the gateway offers a site's learned rate to a newly elected
	// operator. After that time, the previous operator would have forgotten the unused rate too.
	rememberedFor = 6 * time.Minute
)

// pacedSites holds the paced sites, each with the requests that are queued for it.
type pacedSites struct {
	byKey map[blocks.Key]*pacedSite
	// busy is the set of sites that have queued requests.
	busy       map[*pacedSite]struct{}
	waiting    int
	departures departures
}

type pacedSite struct {
	key  blocks.Key
	host string
	// rate is the Rate of the last Request that was queued for the site.
	rate  site.Rate
	lines map[Line]*line
	// askAt is when the operator is next asked for turns for this site.
	askAt time.Time
	// learning says that the site has rate-limited a request, and that the operator has not
	// forgotten the site's learned rate since then.
	learning bool
	// learningSince is when a rate limit that this gateway observed last changed learning from
	// false to true.
	learningSince time.Time
	limits        []blocks.Limit
	// known is what the gateway needs to pace the site by itself, such as its share of the rates
	// according to the operator's last response.
	known pace.Handover
	// remembered is the site's learned rate according to the operator's last response.
	remembered *gatewayapi.LearnedRate
	// recalled and rejected are as in gatewayapi.SiteDemand, until they have been sent to the operator.
	recalled *gatewayapi.LearnedRate
	rejected bool
	// sharers is how many gateways have a share of the site's rates, according to the operator's
	// last response.
	sharers int
	// answered is when the operator last responded about the site.
	answered time.Time
	used     time.Time
	// aloneShare is the fraction of the site's rates that the gateway uses while it paces the site
	// without the operator. It is 0 otherwise.
	aloneShare float64
	// exitBound says that more exits would shorten the wait of the site's queued requests.
	exitBound bool
	// isBacklogged says that the last round of turns, from the operator or from the gateway's own
	// scheduler, has left at least one request that could not be sent at once.
	isBacklogged bool
}

// line is a queue of requests that can use the same exits. It holds their tickets in the order of
// arrival.
type line struct {
	key       Line
	site      *pacedSite
	principal string
	tickets   list.List
	// offered lists the exits that were offered to the operator when it was last asked when the
	// requests in this queue may be sent.
	offered []Exit
}

// ticket is the place of a request in its pacing queue.
type ticket struct {
	*Request
	// deadline repeats Request.Deadline, which saves refuseLate a cache miss for each request.
	deadline time.Time
	// done is closed when the field turn has been set. From then on, the field line is nil.
	done    chan struct{}
	turn    Turn
	line    *line
	element *list.Element
	// left reports whether the client has disconnected.
	left func() bool
	// queued is when the request entered its line.
	queued time.Time
}

func ticketOf(e *list.Element) *ticket {
	k, _ := e.Value.(*ticket)
	return k
}

func (ln *line) first() *ticket { return ticketOf(ln.tickets.Front()) }

// since returns the time by which the lines of a site are ordered: the request's arrival, or the
// zero time for a control request, which therefore comes first.
func (k *ticket) since() time.Time {
	if k.Line.Priority == Control {
		return time.Time{}
	}
	return k.Arrived
}

// isAbandoned reports whether the request's client has disconnected. It does not check a request
// that has only just been queued, so that a client that has closed only the sending half of its
// connection is still served if it need not wait.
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

// makeRoom forgets a site without queued requests if there are too many such sites. At worst, the
// gateway then runs into that site's rate limit once more.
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

// add queues r in its line at the site s, and returns its ticket.
func (all *pacedSites) add(s *pacedSite, r *Request, left func() bool, now time.Time) *ticket {
	ln := s.lines[r.Line]
	if ln == nil {
		ln = &line{key: r.Line, site: s, principal: r.Principal}
		s.lines[r.Line] = ln
		all.busy[s] = struct{}{}
	}

	k := &ticket{Request: r, deadline: r.Deadline, done: make(chan struct{}), line: ln, left: left, queued: now}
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

// abandon removes a request whose client has disconnected from its line, and records the departure.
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

// sort orders the queues of one site by priority: if several of them could use the same turn to
// send a request, the first should get it.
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

// serve gives turns (a time and an exit) to the requests in the queue ln. learned is the site's
// learned rate at which the turns were granted, or 0.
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
		all.dismiss(k, Turn{
			Result:  Granted,
			Exit:    ln.offered[turns[0].Exit],
			Receipt: Receipt{k.Request, at},
			Learned: learned,
		})
		turns = turns[1:]
	}
}

// refuseLate rejects the requests of ln whose turn cannot come before their deadline. The first
// turn comes after the delay next, and each further turn at least interval later. If more exits
// would shorten the wait, a late request moves to a higher tier of proxies instead, or else waits
// until its deadline for a pool to grow.
func (all *pacedSites) refuseLate(ln *line, next, interval time.Duration, now time.Time) {
	mayImprove := ln.site.exitBound && ln.key.Exit == "" && slices.ContainsFunc(ln.offered, func(e Exit) bool {
		return e.InPool
	})
	for e := ln.tickets.Front(); e != nil; {
		k := ticketOf(e)
		e = e.Next()
		switch late := next-pace.Far > k.deadline.Sub(now); {
		case late && ln.site.exitBound && k.MayMoveUp:
			all.dismiss(k, Turn{Result: MoveUp})
		case late && (!mayImprove || now.After(k.deadline)):
			all.dismiss(k, Turn{Result: TooLate, RetryAfter: next})
		default:
			next += interval
		}
	}
}
