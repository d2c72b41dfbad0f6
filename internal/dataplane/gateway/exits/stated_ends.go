package exits

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// nearEnd bounds the stated ends for which a request uses up its wait, and broadCrawlTime is for how long a page of another site prevents that.
	nearEnd, broadCrawlTime = time.Hour, time.Minute
)

// crawls has the last pages of each principal. They tell a crawl of one site from a broad one.
type crawls map[string]crawl

type crawl struct {
	// site has served the last page, at last. other is when any other site last served one.
	site        string
	last, other time.Time
}

func (all crawls) served(principal, site string, now time.Time) {
	c := all[principal]
	if c.site != site {
		c.other = c.last
	}
	all[principal] = crawl{site: site, last: now, other: c.other}
}

// waitsOut reports whether r should wait for as long as it may, although the site has stated a later end. A crawler that gets its errors
// at once would use up its whole list in seconds. A broad crawl has better uses for its connections.
func (r *request) waitsOut(site string, end, now time.Time) bool {
	c := r.m.crawls[r.client.Principal]
	isBroad := now.Sub(c.other) <= broadCrawlTime || c.site != site && now.Sub(c.last) <= broadCrawlTime
	return !end.IsZero() && end.Sub(now) <= nearEnd && !isBroad && !r.query.Page.staysInTier()
}

// awaitLogin returns t if the limit on its login lets it go. Otherwise it ends t and waits, and the request must choose again.
func (s *Search) awaitLogin(ctx context.Context, t *Try) (*Try, *Refusal) {
	changed, refusal := s.admitLogin(t)
	switch {
	case refusal != nil:
		return nil, refusal
	case s.loginTurn.At.IsZero():
		return t, nil
	}
	defer s.stopWaiting()
	until := timing.Earliest(s.loginTurn.At, s.query.Page.Deadline)
	for timing.Wait(ctx, s.m.o.Clock, changed, until) && s.loginTurn.Booked && s.keepsWaiting() {
	}
	if ctx.Err() != nil || !s.keepsWaiting() {
		return nil, because(NothingFree)
	}
	return nil, nil
}

// admitLogin sets the request's turn, and ends t unless that is now. The channel is closed if the turn may have changed.
func (s *Search) admitLogin(t *Try) (<-chan struct{}, *Refusal) {
	s.m.mu.Lock()
	defer s.m.mu.Unlock()
	now, deadline, described := s.m.o.Clock.Now(), s.query.Page.Deadline, t.described()
	turn := s.m.evidence.open(t, now).Logins.Admit(&described, s.loginTurn, deadline, now)
	s.loginTurn = turn
	if turn.At.IsZero() {
		return nil, nil
	}
	s.m.end(t, now)
	waitsOut := now.Before(deadline) && s.waitsOut(t.site.Key, turn.End, now)
	if turn.At.After(deadline) && !waitsOut {
		return nil, rateLimited(policy.Later(turn.At, turn.End).Sub(now))
	}
	s.m.waiting.add(&s.request, gatewayapi.ForPause, now)
	if turn.Booked {
		return nil, nil
	}
	return s.m.view.changed, nil
}
