package gateway

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// outlookLifetime is for how long requests share an outlook without an open exit. Otherwise each waiting request would go through the
// whole fleet again and again, under the mutex that all principals need.
const outlookLifetime = 100 * time.Millisecond

// outlook sums up the exits that an inspected request could have in some tiers.
type outlook struct {
	// open says that the operator may have an exit for the request. avoid names those that it must not choose.
	open  bool
	avoid []string
	// suspected and cooling say that some exit is, and groupLeft that some is not in a blocked group.
	suspected, cooling, groupLeft bool
	// resume is the first end of a pause, and trial the first trial of a blocked group. Each is zero if there is none.
	resume, trial time.Time
	// unpaid is a Budget that keeps the request from some exit, or nil. Such exits count for nothing else.
	unpaid *purse
}

// outlooks are the recent ones without an open exit. They are from since or later, and no change was announced after them.
type outlooks struct {
	byKey map[outlookKey]*outlook
	since time.Time
}

type outlookKey struct {
	login          gatewayapi.Digest
	selector, host string
	session        bool
	tiers          policy.Tiers
}

// outlookKey returns false if the outlook of r is its own.
func (r *route) outlookKey(tiers policy.Tiers) (outlookKey, bool) {
	p := r.page
	common := len(r.tried) == 0 && len(p.passed) == 0 && !p.lastResort && !p.retry.Strict
	return outlookKey{login: r.digest, selector: r.selector, host: r.host, session: r.session != "", tiers: tiers}, common
}

// recent returns the outlook that a request like r has just had, if it had no open exit, and otherwise nil.
func (all *outlooks) recent(r *route, tiers policy.Tiers, now time.Time) *outlook {
	if all.byKey != nil && now.Sub(all.since) > outlookLifetime {
		all.byKey = nil
	}
	if key, common := r.outlookKey(tiers); common {
		return all.byKey[key]
	}
	return nil
}

func (all *outlooks) keep(r *route, tiers policy.Tiers, o *outlook, now time.Time) {
	key, common := r.outlookKey(tiers)
	if !common || o.open || len(o.avoid) == 0 {
		return
	}
	if all.byKey == nil {
		*all = outlooks{byKey: map[outlookKey]*outlook{}, since: now}
	}
	all.byKey[key] = o
}

func (g *Gateway) outlookLocked(r *route, tiers policy.Tiers, now time.Time) *outlook {
	o := g.outlooks.recent(r, tiers, now)
	if o == nil {
		o = g.surveyLocked(r, tiers, now)
		g.outlooks.keep(r, tiers, o, now)
	}
	return o
}

// surveyLocked sums up the exits of r in those tiers. It takes time in proportion to their number.
func (g *Gateway) surveyLocked(r *route, tiers policy.Tiers, now time.Time) *outlook {
	o := &outlook{}
	login := g.loginOf(r.client)
	if login == nil {
		return o
	}
	for p := range g.class(login, &r.parameters).members(tiers) {
		if !r.wants(p) || !g.siteAllows(p, r.host) {
			continue
		}
		if closed := p.closedPurse(r.principal, now); closed != nil {
			o.unpaid = cmp.Or(o.unpaid, closed)
			continue
		}
		o.groupLeft = o.groupLeft || !g.knownLocked(p.spec.Namespace, r.host).IsBlocked(p.spec.Group)
		standing, until := g.standingLocked(r, outlet{proxy: p}, now)
		if standing == blocks.Blocked {
			o.trial = earliest(o.trial, until)
		}
		switch {
		case r.hasTried(p):
		case g.cooldownOf(p, r.host, now).Active():
			o.cooling = true
		case standing == blocks.Open, r.session != "" && !refused(standing): // a session waits for its exit rather than move
			o.open = true
		default:
			o.suspected = o.suspected || standing == blocks.Suspected
			if standing == blocks.Paused {
				o.resume = earliest(o.resume, until)
			}
			if len(o.avoid) < maxAvoided {
				o.avoid = append(o.avoid, p.spec.Name)
			}
		}
	}
	return o
}

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}
