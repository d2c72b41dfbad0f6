package gateway

import (
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// inquiry finds out by control requests whether a site refuses an exit. All requests that the exit was blocked for meanwhile share it.
type inquiry struct {
	// done is closed when verdict is set.
	done    chan struct{}
	verdict blocks.Verdict
}

type inquiryKey struct {
	site   blocks.Key
	outlet outlet
}

func decided(v blocks.Verdict) *inquiry {
	q := &inquiry{done: make(chan struct{}), verdict: v}
	close(q.done)
	return q
}

func (q *inquiry) ended() bool {
	select {
	case <-q.done:
		return true
	default:
		return false
	}
}

func audienceOf(t *try, d forwardproxy.Destination) blocks.Audience {
	a := blocks.Audience{Principal: t.client.principal, Group: t.spec.Group, Address: d.Address, ServerName: d.ServerName}
	if host := d.Request.Find("Host"); host != nil {
		a.Host = host.Value
	}
	return a
}

// controlFor returns the control for a request for d through the exit of t, if there is one.
func controlFor(known *blocks.Site, t *try, d forwardproxy.Destination, now time.Time) (blocks.Control, bool) {
	control, ok := known.Control(audienceOf(t, d), now)
	if spec := t.site.Spec; spec != nil && spec.ControlPath != "" {
		control.Path = spec.ControlPath
		ok = true
	}
	return control, ok
}

// suspectLocked takes the blocked response of t, which has not ended yet, to a request for d.
func (g *Gateway) suspectLocked(t *try, d forwardproxy.Destination, now time.Time) *inquiry {
	if g.cooldownOf(t.proxy, t.host, now).Banned || t.exit != nil && t.exit.spent { // the request was sent before the ban
		return decided(blocks.Refused)
	}
	known := g.openSiteLocked(t, now)
	control, ok := controlFor(known, t, d, now)
	if t.extra && !ok { // the URL is forbidden in a lower tier, so the response is no evidence against this group
		g.giveUpLocked(t.exit)
		return decided(blocks.Unknown)
	}
	outcome := known.Suspect(g.exitOf(t.outlet), d.Path, ok && t.site.MaxTries() > 1, now)
	if outcome.Verdict != blocks.Undecided {
		g.carryOutLocked(t, outcome, now)
		g.announceLocked()
		return decided(outcome.Verdict)
	}
	return g.inquireLocked(t, t.hold, newErrand(d, control, forControl))
}

// reopenLocked repeats a request through the exit of its earlier try t, because it has succeeded through another since.
// If e is nil, the request must not be repeated.
func (g *Gateway) reopenLocked(t *try, e *errand, now time.Time) {
	p := t.proxy
	if p.removed || !p.spec.Available || g.cooldownOn(t.outlet, t.host, now).Active() {
		return
	}
	known := g.openSiteLocked(t, now)
	switch {
	case e == nil && !p.spec.Capped && !known.Proven(g.exitOf(t.outlet)):
	case !known.Reopen(g.exitOf(t.outlet), now):
	case p.spec.Capped, known.Proven(g.exitOf(t.outlet)): // the lease of a capped one has been given back
		g.carryOutLocked(t, known.Refuse(g.exitOf(t.outlet), now), now)
		g.announceLocked()
	default:
		g.inquireLocked(t, nil, e)
	}
}

// inquireLocked returns the inquiry about the exit of suspect, and starts it with e if there is none.
func (g *Gateway) inquireLocked(suspect *try, h *hold, e *errand) *inquiry {
	key := inquiryKey{suspect.siteKey(), suspect.outlet}
	if q := g.inquiries[key]; q != nil {
		return q
	}
	q := &inquiry{done: make(chan struct{})}
	g.inquiries[key] = q
	t := g.followUpLocked(suspect, h)
	g.errands.Go(func() {
		for undecided := true; undecided; {
			undecided = g.weigh(t, q, e.finding(g.runErrand(t, e)))
		}
	})
	return q
}

// finding says what the response to a control request shows.
func (e *errand) finding(got reply) blocks.Finding {
	switch {
	case got.result == site.Banned && e.control.Static:
		return blocks.StaticControlBlocked
	case got.result == site.Banned:
		return blocks.ControlBlocked
	case got.result == site.OK && got.status < http.StatusInternalServerError && !got.static:
		return blocks.ControlNormal
	}
	return blocks.Inconclusive
}

// weigh takes a finding, and reports whether another control request must follow. Otherwise it ends q and its try t.
func (g *Gateway) weigh(t *try, q *inquiry, f blocks.Finding) (undecided bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	known, exit := g.openSiteLocked(t, now), g.exitOf(t.outlet)
	outcome := known.Weigh(exit, f, now)
	if outcome.Verdict == blocks.Undecided {
		return true
	}
	known.End(exit, now)
	g.carryOutLocked(t, outcome, now)
	g.endLocked(t, now)
	delete(g.inquiries, inquiryKey{t.siteKey(), t.outlet})
	q.verdict = outcome.Verdict
	close(q.done)
	g.announceLocked()
	return false
}

// testLocked fetches the URL that from has fetched, without its cookies and authorization. If that works, the URL can be a control.
func (g *Gateway) testLocked(from *try, e *errand) {
	t := g.followUpLocked(from, from.hold)
	g.errands.Go(func() {
		got := g.runErrand(t, e)
		g.mu.Lock()
		defer g.mu.Unlock()
		now := g.o.Clock.Now()
		if got.result == site.OK && got.status/100 == 2 {
			g.openSiteLocked(t, now).Learn(audienceOf(t, e.to), blocks.Control{Path: e.control.Path, Static: got.static}, now)
		}
		g.endLocked(t, now)
	})
}
