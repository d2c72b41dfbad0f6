package pacing

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// askGap is the minimum time between two rounds. A round asks the operator, or else the
	// gateway's own scheduler, when queued requests may be sent.
	askGap = 5 * time.Millisecond
	// askPeriod is the minimum time between two rounds (requests for turns) about a queue in which
	// not all requests were allowed to go.
	askPeriod = 50 * time.Millisecond
	// retryTime limits for how long a failed call to the operator is repeated. It is half of the
	// time that a tunnel waits by default.
	retryTime = 5 * time.Second
	// aloneTime is for how long the gateway paces sites by itself after it has given up a call to
	// the operator. That period ends early if the gateway connects to the operator again.
	aloneTime = 5 * time.Second
	// shareValidity is how old the gateway's share of a site's rates may be at the moment when the
	// operator becomes unreachable. An older share is not used.
	shareValidity = 2 * pace.MaxSilence
	// spareShare is the fraction of a site's rates that the gateways without a valid share use
	// together while the operator is unreachable. The other gateways leave this fraction unused.
	spareShare = 0.1
)

// pacer asks the operator for turns (a time and an exit) for the waiting requests. It is used by
// only one goroutine.
type pacer struct {
	q *Queue
	// own is the gateway's own scheduler of turns. It is nil while the operator gives out the
	// turns.
	own *pace.Scheduler
	// lostAt is when the operator became unreachable.
	lostAt time.Time
}

// round is one request for turns, together with the sites and the lines of waiting requests that it
// is about. It goes to the operator unless the gateway paces the sites by itself.
type round struct {
	request gatewayapi.PaceRequest
	sites   []*pacedSite
	lines   [][]*line
	// partial says, for each site, that one of its queues can use more exits than this round has
	// offered. The next round offers those exits.
	partial []bool
	// alone says that the gateway decides by itself, without the operator, when the queued requests
	// of this round may be sent.
	alone bool
}

// Run lets the queued requests go at the pace that their sites allow, until ctx ends.
func (q *Queue) Run(ctx context.Context) {
	p := &pacer{q: q}
	for ctx.Err() == nil {
		r, next := p.compose()
		switch {
		case len(r.sites) > 0:
			p.settle(r, p.ask(ctx, r))
			timing.Wait(ctx, q.o.Clock, nil, q.o.Clock.Now().Add(askGap))
		case !next.IsZero():
			timing.Wait(ctx, q.o.Clock, q.due, next)
		default:
			select {
			case <-q.due:
			case <-ctx.Done():
			}
		}
	}
}

// compose returns a round, which is one request for turns, with the sites for which it is time to
// ask when their queued requests may be sent. next is when the next round is due, or zero if no
// request is waiting.
func (p *pacer) compose() (r *round, next time.Time) {
	q := p.q
	q.mu.Lock()
	defer q.mu.Unlock()

	now := q.o.Clock.Now()
	q.takeLearnedLocked()
	r = &round{alone: !q.connected || now.Before(q.retryAt)}
	lines := 0
	for s := range q.sites.busy {
		if !s.askAt.After(now) && lines < gatewayapi.MaxLines/2 {
			lines += p.addSiteLocked(r, s, now)
		}
		next = timing.Earliest(next, s.askAt)
	}
	return r, next
}

// addSiteLocked adds the queues (lines) of the site s to r, which is one request for turns, and
// returns how many it has added. If a line has no usable exit, its requests are removed from the
// queue with the result Unsuited.
func (p *pacer) addSiteLocked(r *round, s *pacedSite, now time.Time) int {
	var lines []*line
	var counts fair.Counts
	partial := false
	for _, ln := range s.lines {
		if !counts.HasRoom(ln.principal, gatewayapi.MaxLines/2, p.q.o.Shared()) {
			partial = true
			continue
		}

		offered, more := ln.first().Offer(min(16+2*ln.tickets.Len(), gatewayapi.MaxOffered))
		ln.offered = offered
		partial = partial || more
		for len(offered) == 0 && ln.tickets.Len() > 0 {
			p.q.sites.dismiss(ln.first(), Turn{Result: Unsuited})
		}

		if len(offered) > 0 {
			counts.Add(ln.principal, 1)
			lines = append(lines, ln)
		}
	}

	if len(lines) == 0 {
		return 0
	}

	p.q.sites.sort(lines, now)
	s.askAt = now.Add(pace.MaxSilence)
	stated := p.q.o.Sites.Index().Find(s.key.Namespace, s.host).RateLimit()
	if _, isPlatform := site.ParsePlatformKey(s.key.Site); isPlatform || site.IsLoginKey(s.key.Site) {
		// The rate that a Site states is enforced in a separate queue, so it does not apply to the
		// queue of a hosting platform or of a login.
		stated = site.RateLimit{}
	}

	if s.rate != (site.Rate{}) {
		stated = site.RateLimit{Total: s.rate}
	}
	r.request.Sites = append(r.request.Sites, s.demand(lines, stated, now))
	r.sites = append(r.sites, s)
	r.lines = append(r.lines, lines)
	r.partial = append(r.partial, partial)
	return len(lines)
}

// demand describes the given lines of s for the operator. It also moves the rate limits that were
// observed at the site from s into the result.
func (s *pacedSite) demand(lines []*line, stated site.RateLimit, now time.Time) gatewayapi.SiteDemand {
	d := gatewayapi.SiteDemand{Namespace: s.key.Namespace, Site: s.key.Site, Host: s.host, RateLimit: stated}
	for _, ln := range lines {
		out := gatewayapi.Line{
			Principal: ln.principal, Waiting: ln.tickets.Len(),
			Waited:    gatewayapi.MillisOf(now.Sub(ln.first().Arrived)),
			Inspected: ln.key.Inspected, Pinned: ln.key.Pinned, Vendor: ln.key.Vendor,
		}
		for _, exit := range ln.offered {
			out.Exits = append(out.Exits, exit.ID)
		}
		d.Lines = append(d.Lines, out)
	}

	for _, l := range s.limits {
		d.Limits = append(d.Limits, l.Message(now))
	}
	s.limits = nil
	d.Recalled, s.recalled = s.recalled, nil
	d.Rejected, s.rejected = s.rejected, false
	if now.Sub(s.answered) < rememberedFor {
		d.Remembered = s.remembered
	}
	if s.aloneShare > 0 {
		d.Return = &gatewayapi.Return{Share: s.aloneShare, Ahead: gatewayapi.MillisOf(s.known.LastTurn.Sub(now))}
	}
	return d
}

// ask returns the turns (a time and an exit) for the queued requests in r. It gets them from the
// operator, or else grants them itself from the gateway's own share of the sites' rates.
func (p *pacer) ask(ctx context.Context, r *round) []gatewayapi.SiteTurns {
	sent := p.q.o.Clock.Now()
	if !r.alone {
		turns, err := p.askOperator(ctx, r)
		if err == nil {
			p.own = nil
			return turns
		}
		r.alone = true
		p.backOff()
	}

	if p.own == nil {
		p.own = &pace.Scheduler{}
		p.lostAt = sent
	}

	now := p.q.o.Clock.Now()
	var turns []gatewayapi.SiteTurns
	for i, s := range r.sites {
		d := &r.request.Sites[i]
		d.Return = nil
		d.Remembered, d.Recalled = nil, nil // TakeOver sets the gateway's share of the remembered rate.
		p.own.TakeOver(d, p.handover(s), now)
		turns = append(turns, p.own.Grant(pace.Caller{}, d, now))
	}
	return turns
}

// askOperator asks the operator when the queued requests may be sent. It repeats a failed call
// while the operator may be giving a site's whole rate to other gateways, because requests that
// this gateway paced by itself would come on top of that rate. A gateway that already paces by
// itself calls only once, so that a lasting fault stalls the gateway only once.
func (p *pacer) askOperator(ctx context.Context, r *round) ([]gatewayapi.SiteTurns, error) {
	clock := p.q.o.Clock
	began := clock.Now()
	for {
		turns, err := p.q.o.Ask(ctx, &r.request)
		if err == nil || p.own != nil || clock.Since(began) >= retryTime || ctx.Err() != nil || !p.q.sharesOperator() {
			return turns, err
		}
		timing.Wait(ctx, clock, nil, clock.Now().Add(askPeriod))
	}
}

func (p *pacer) backOff() {
	q := p.q
	q.mu.Lock()
	defer q.mu.Unlock()
	q.retryAt = q.o.Clock.Now().Add(aloneTime)
}

func (p *pacer) handover(s *pacedSite) pace.Handover {
	q := p.q
	q.mu.Lock()
	defer q.mu.Unlock()

	h := s.known
	switch {
	case h.Share > 0 && p.lostAt.Sub(s.answered) <= shareValidity:
		if q.replicas > max(s.sharers, 1) {
			h.Share *= 1 - spareShare
		}
	case q.replicas <= 1:
		h.Share = 1
	default:
		h.Share = spareShare / float64(q.replicas-1)
	}

	s.aloneShare = h.Share
	return h
}

// settle hands the turns (a time and an exit) that were granted in the round r to the queued requests.
func (p *pacer) settle(r *round, turns []gatewayapi.SiteTurns) {
	q := p.q
	q.mu.Lock()
	defer q.mu.Unlock()

	now := q.o.Clock.Now()
	for i, s := range r.sites {
		granted, soonest := turns[i], pace.MaxSilence
		s.learning = granted.Learned > 0 || len(s.limits) > 0 || s.recalled != nil
		s.exitBound = granted.ExitBound
		s.isBacklogged = slices.ContainsFunc(granted.Lines, gatewayapi.LineTurns.IsDelayed)
		if !r.alone {
			s.known.Share = granted.Share
			s.known.Learned = granted.Learned
			s.remembered = granted.Remember
			s.sharers = granted.Sharers
			s.answered = now
			s.aloneShare = 0
		}

		for j, ln := range r.lines[i] {
			q.sites.serve(ln, granted.Lines[j].Turns, granted.Learned, now)
			if ln.tickets.Len() == 0 {
				continue
			}
			if len(granted.Lines[j].Turns) >= min(r.request.Sites[i].Lines[j].Waiting, gatewayapi.MaxTurns) {
				// The operator was not asked about the remaining requests, and may have turns for them.
				soonest = 0
				continue
			}

			next := granted.Lines[j].Next.Duration()
			limit := r.request.Sites[i].RateLimit
			interval := max(limit.Total.Interval(), limit.PerExit.Interval()/time.Duration(len(ln.offered)))
			if r.partial[i] && s.exitBound { // An exit that was not offered may be free.
				next = 0
				interval = limit.Total.Interval()
			}
			q.sites.refuseLate(ln, next, interval, now)
			soonest = min(soonest, max(next-pace.Far, askPeriod))
		}
		s.askAt = timing.Earliest(s.askAt, now.Add(soonest))
	}
}
