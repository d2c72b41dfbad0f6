package gateway

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/pace"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

const (
	// askGap is the least time between two questions, and askPeriod the least between two about the same lines.
	askGap, askPeriod = 5 * time.Millisecond, 50 * time.Millisecond
	// paceTimeout bounds a question. After a failure the gateway paces alone for aloneTime, or until it has connected again.
	paceTimeout, aloneTime = time.Second, 5 * time.Second
	// shareValidity is how old a share may be when the operator is lost. The gateways without one together take spareShare, which the
	// others leave them.
	shareValidity, spareShare = 2 * pace.MaxSilence, 0.1
)

// pacer asks for the turns of waiting requests. One goroutine runs it.
type pacer struct {
	g *Gateway
	// own is nil while the operator gives out the turns. It was lost at lostAt, and may be asked again after retryAt or a new watch.
	own             *pace.Scheduler
	lostAt, retryAt time.Time
	watches         int
}

// round is one question, with the sites and lines that it is about.
type round struct {
	request gatewayapi.PaceRequest
	sites   []*pacedSite
	lines   [][]*line
	// partial says, for each site, that a line has further exits, which the next question offers.
	partial []bool
	// alone says that the operator is not asked.
	alone bool
}

func (p *pacer) run(ctx context.Context) {
	g := p.g
	for ctx.Err() == nil {
		q, next := p.compose()
		if len(q.sites) > 0 {
			p.settle(q, p.ask(ctx, q))
			g.pause(ctx, nil, g.o.Clock.Now().Add(askGap))
			continue
		}
		if !next.IsZero() {
			g.pause(ctx, g.pacing.due, next)
			continue
		}
		select {
		case <-g.pacing.due:
		case <-ctx.Done():
		}
	}
}

// compose returns the question about the sites that are due, and when the next one is. That is zero if no request waits.
func (p *pacer) compose() (q *round, next time.Time) {
	g := p.g
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	q = &round{alone: !g.connected || now.Before(p.retryAt) && p.watches == g.watches}
	p.watches = g.watches
	lines := 0
	for s := range g.pacing.busy {
		if !s.askAt.After(now) && lines < gatewayapi.MaxLines/2 {
			lines += g.addSiteLocked(q, s, now)
		}
		next = earliest(next, s.askAt)
	}
	return q, next
}

// addSiteLocked adds the lines of s to q, and returns their number. It sends the requests of a line without a usable exit back to choose.
func (g *Gateway) addSiteLocked(q *round, s *pacedSite, now time.Time) int {
	var lines []*line
	var counts fair.Counts
	partial := false
	for _, ln := range s.lines {
		if !counts.HasRoom(ln.client.principal, gatewayapi.MaxLines/2, g.shared) {
			partial = true
			continue
		}
		partial = g.offerLocked(ln, now) || partial
		for len(ln.offered) == 0 && ln.tickets.Len() > 0 {
			g.pacing.dismiss(ln.first())
		}
		if len(ln.offered) > 0 {
			counts.Add(ln.client.principal, 1)
			lines = append(lines, ln)
		}
	}
	if len(lines) == 0 {
		return 0
	}
	slices.SortFunc(lines, func(a, b *line) int { return a.since().Compare(b.since()) })
	s.askAt = now.Add(pace.MaxSilence)
	q.request.Sites = append(q.request.Sites, g.demandLocked(s, lines, now))
	q.sites = append(q.sites, s)
	q.lines = append(q.lines, lines)
	q.partial = append(q.partial, partial)
	return len(lines)
}

func (g *Gateway) demandLocked(s *pacedSite, lines []*line, now time.Time) gatewayapi.SiteDemand {
	d := gatewayapi.SiteDemand{Namespace: s.key.Namespace, Site: s.key.Site, Host: s.host, RateLimit: g.sites.Load().Find(s.key.Namespace, s.host).RateLimit()}
	for _, ln := range lines {
		out := gatewayapi.Line{
			Principal: ln.client.principal, Waiting: ln.tickets.Len(), Waited: gatewayapi.MillisOf(now.Sub(ln.first().arrived)), Inspected: ln.key.inspected,
			Pinned: ln.key.comparing,
		}
		for _, p := range ln.offered {
			out.Exits = append(out.Exits, outlet{p, ln.key.pinned.exit}.id())
		}
		d.Lines = append(d.Lines, out)
	}
	for _, l := range s.limits {
		l.Age = gatewayapi.MillisOf(now.Sub(l.at))
		d.Limits = append(d.Limits, l.Limit)
	}
	s.limits = nil
	if s.aloneShare > 0 {
		d.Return = &gatewayapi.Return{Share: s.aloneShare, Ahead: gatewayapi.MillisOf(s.known.LastTurn.Sub(now))}
	}
	return d
}

// offerLocked sets the proxies that ln offers, and reports whether it has more. Those that have failed recently are a last choice.
func (g *Gateway) offerLocked(ln *line, now time.Time) (more bool) {
	k := ln.first()
	ln.offered = nil
	login := g.loginOf(ln.client)
	switch p := ln.key.pinned.proxy; {
	case login == nil:
		return false
	case p != nil && k.suits(p, now):
		ln.offered = []*proxy{p}
		return false
	case p != nil:
		return false
	}
	most := min(16+2*ln.tickets.Len(), gatewayapi.MaxOffered)
	var avoided []*proxy
	for p := range g.class(login, &ln.client.parameters).members(policy.Only(ln.key.tier)) {
		switch {
		case !k.suits(p, now):
		case p.reputation.avoided(ln.site.host, now):
			avoided = append(avoided, p)
		default:
			ln.offered = append(ln.offered, p)
		}
		if more = len(ln.offered) == most; more {
			break
		}
	}
	for _, p := range ln.offered {
		p.addLoad(0) // the next question begins with other proxies
	}
	if len(ln.offered) == 0 {
		ln.offered = avoided[:min(len(avoided), most)]
	}
	return more
}

// ask returns the turns for q from the operator, or else from the gateway's own share.
func (p *pacer) ask(ctx context.Context, q *round) []gatewayapi.SiteTurns {
	g := p.g
	sent := g.o.Clock.Now()
	if !q.alone {
		turns, err := g.operator.pace(ctx, &q.request)
		if err == nil {
			p.own = nil
			return turns
		}
		q.alone = true
		p.retryAt = g.o.Clock.Now().Add(aloneTime)
	}
	if p.own == nil {
		p.own = &pace.Scheduler{}
		p.lostAt = sent
	}
	now := g.o.Clock.Now()
	var turns []gatewayapi.SiteTurns
	for i, s := range q.sites {
		d := &q.request.Sites[i]
		d.Return = nil
		p.own.TakeOver(d, p.handover(s), now)
		turns = append(turns, p.own.Grant(pace.Caller{}, d, now))
	}
	return turns
}

func (p *pacer) handover(s *pacedSite) pace.Handover {
	g := p.g
	g.mu.Lock()
	defer g.mu.Unlock()
	h := s.known
	switch {
	case h.Share > 0 && p.lostAt.Sub(s.answered) <= shareValidity:
		if g.replicas > max(s.sharers, 1) {
			h.Share *= 1 - spareShare
		}
	case g.replicas <= 1:
		h.Share = 1
	default:
		h.Share = spareShare / float64(g.replicas-1)
	}
	s.aloneShare = h.Share
	return h
}

// settle gives the turns to the first requests of their lines.
func (p *pacer) settle(q *round, turns []gatewayapi.SiteTurns) {
	g := p.g
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	for i, s := range q.sites {
		granted, soonest := turns[i], pace.MaxSilence
		s.learning = granted.Learned > 0 || len(s.limits) > 0
		s.exitBound = granted.ExitBound
		if !q.alone {
			s.known.Share = granted.Share
			s.known.Learned = granted.Learned
			s.sharers = granted.Sharers
			s.answered = now
			s.aloneShare = 0
		}
		for j, ln := range q.lines[i] {
			g.serveLocked(ln, granted.Lines[j].Turns, now)
			if ln.tickets.Len() == 0 {
				continue
			}
			next := granted.Lines[j].Next.Duration()
			limit := q.request.Sites[i].RateLimit
			interval := max(limit.Total.Interval(), limit.PerExit.Interval()/time.Duration(len(ln.offered)))
			if q.partial[i] && s.exitBound { // another exit may be free
				next, interval = 0, limit.Total.Interval()
			}
			g.refuseLateLocked(ln, next, interval, now)
			soonest = min(soonest, max(next-pace.Far, askPeriod))
		}
		s.askAt = earliest(s.askAt, now.Add(soonest))
	}
}

func (g *Gateway) serveLocked(ln *line, turns []gatewayapi.Turn, now time.Time) {
	for _, turn := range turns[:min(len(turns), ln.tickets.Len())] {
		k := ln.first()
		k.proxy = ln.offered[turn.Exit]
		k.at = now.Add(turn.After.Duration())
		ln.site.known.LastTurn = policy.Later(ln.site.known.LastTurn, k.at)
		g.pacing.dismiss(k)
	}
}

// refuseLateLocked refuses the requests of ln whose turn cannot come in time. The first turn is after next, and each further one at
// least interval later. If more exits would help, a request moves up a tier, or else waits for as long as it may for a pool to grow.
func (g *Gateway) refuseLateLocked(ln *line, next, interval time.Duration, now time.Time) {
	inPool := func(p *proxy) bool { return strings.HasPrefix(p.spec.Group, gatewayapi.PoolGroup) }
	mayImprove := ln.site.exitBound && ln.key.pinned.proxy == nil && slices.ContainsFunc(ln.offered, inPool)
	for e := ln.tickets.Front(); e != nil; {
		k, _ := e.Value.(*ticket)
		e = e.Next()
		late := now.Add(next).After(k.deadline.Add(pace.Far))
		if late && ln.site.exitBound && k.mayMoveUp {
			k.movesUp = true
			g.pacing.dismiss(k)
			continue
		}
		if late && (!mayImprove || now.After(k.deadline)) {
			k.refusal = rateLimited(next)
			g.pacing.dismiss(k)
			continue
		}
		next += interval
	}
}
