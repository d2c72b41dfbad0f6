package exits

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

const (
	// nearEnd bounds the stated ends for which a request uses up its wait, and broadCrawlTime is for how long a page of another site prevents that.
	nearEnd, broadCrawlTime = time.Hour, time.Minute
)

// crawls has the last pages of each principal. They tell a crawl of one site from a broad one.
type crawls map[string]*crawl

type crawl struct {
	// site has served the last page, at last. other is when any other site last served one.
	site        string
	last, other time.Time
}

func (all crawls) served(principal, site string, now time.Time) {
	c := all[principal]
	if c == nil {
		c = &crawl{}
		all[principal] = c
	}
	if c.site != site {
		*c = crawl{site: site, other: c.last}
	}
	c.last = now
}

// waitsOut reports whether r should wait for as long as it may, although the site has stated a later end. A crawler that gets its errors
// at once would use up its whole list in seconds. A broad crawl has better uses for its connections.
func (r *request) waitsOut(site string, end, now time.Time) bool {
	var elsewhere time.Time
	if c := r.m.crawls[r.client.Principal]; c != nil && c.site == site {
		elsewhere = c.other
	} else if c != nil {
		elsewhere = c.last
	}
	return !end.IsZero() && end.Sub(now) <= nearEnd && now.Sub(elsewhere) > broadCrawlTime && !r.query.Page.staysInTier()
}

// awaitLogin returns t if the limit on its login lets it go. Otherwise it ends t and waits, and the request must choose again.
func (s *Search) awaitLogin(ctx context.Context, t *Try) (*Try, *Refusal) {
	r, clock := &s.r, s.r.m.o.Clock
	changed, refusal := s.admitLogin(t)
	switch {
	case refusal != nil:
		return nil, refusal
	case r.loginTurn.At.IsZero():
		return t, nil
	}
	defer s.stopWaiting()
	until := timing.Earliest(r.loginTurn.At, r.query.Page.Deadline)
	for timing.Wait(ctx, clock, changed, until) && r.loginTurn.Booked && !r.query.Peer.Left() {
	}
	if ctx.Err() != nil || r.query.Peer.Left() {
		return nil, because(NothingFree)
	}
	return nil, nil
}

// admitLogin sets the request's turn, and ends t unless that is now. The channel is closed if the turn may have changed.
func (s *Search) admitLogin(t *Try) (<-chan struct{}, *Refusal) {
	r, m := &s.r, s.r.m
	m.mu.Lock()
	defer m.mu.Unlock()
	now, deadline, described := m.o.Clock.Now(), r.query.Page.Deadline, t.described()
	turn := m.evidence.open(t, now).Logins().Admit(&described, r.loginTurn, deadline, now)
	r.loginTurn = turn
	if turn.At.IsZero() {
		return nil, nil
	}
	m.end(t, now)
	waitsOut := now.Before(deadline) && r.waitsOut(t.site.Key, turn.End, now)
	if turn.At.After(deadline) && !waitsOut {
		return nil, rateLimited(policy.Later(turn.At, turn.End).Sub(now))
	}
	m.waiting.add(r, gatewayapi.ForPause, now)
	if turn.Booked {
		return nil, nil
	}
	return m.view.changed, nil
}
