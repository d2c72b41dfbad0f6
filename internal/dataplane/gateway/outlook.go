package gateway

import (
	"iter"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gatewayapi"
)

// outlookLifetime is for how long requests share an outlook without an open exit. Otherwise each waiting request would go through the
// whole fleet again and again, under the mutex that all principals need.
const outlookLifetime = 100 * time.Millisecond

// outlook sums up the exits that an inspected request could have.
type outlook struct {
	// open says that the operator may have an exit for the request. avoid names those that it must not choose.
	open  bool
	avoid []string
	// suspected and cooling say that some exit is, and groupLeft that some is not in a blocked group.
	suspected, cooling, groupLeft bool
	// resume is the first end of a pause, and trial the first trial of a blocked group. Each is zero if there is none.
	resume, trial time.Time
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
}

// outlookKey returns false if the outlook of r is its own.
func (r *route) outlookKey() (outlookKey, bool) {
	p := r.page
	common := len(r.tried) == 0 && len(p.passed) == 0 && !p.lastResort && !p.retry.Strict
	return outlookKey{login: r.digest, selector: r.selector, host: r.host, session: r.session != ""}, common
}

// recent returns the outlook that a request like r has just had, if it had no open exit, and otherwise nil.
func (all *outlooks) recent(r *route, now time.Time) *outlook {
	if all.byKey != nil && now.Sub(all.since) > outlookLifetime {
		all.byKey = nil
	}
	if key, common := r.outlookKey(); common {
		return all.byKey[key]
	}
	return nil
}

func (all *outlooks) keep(r *route, o *outlook, now time.Time) {
	key, common := r.outlookKey()
	if !common || o.open || len(o.avoid) == 0 {
		return
	}
	if all.byKey == nil {
		*all = outlooks{byKey: map[outlookKey]*outlook{}, since: now}
	}
	all.byKey[key] = o
}

func (g *Gateway) outlookLocked(r *route, now time.Time) *outlook {
	o := g.outlooks.recent(r, now)
	if o == nil {
		o = g.surveyLocked(r, now)
		g.outlooks.keep(r, o, now)
	}
	return o
}

// candidatesLocked yields the proxies that c may use and has asked for.
func (g *Gateway) candidatesLocked(c *client) iter.Seq[*proxy] {
	return func(yield func(*proxy) bool) {
		for _, p := range g.proxies {
			if c.wants(p) && g.sees(c, p) && !yield(p) {
				return
			}
		}
	}
}

// surveyLocked takes time in proportion to the fleet.
func (g *Gateway) surveyLocked(r *route, now time.Time) *outlook {
	o := &outlook{}
	for p := range g.candidatesLocked(r.client) {
		if !p.spec.Available {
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

// explainShortage returns the response to a request for which no proxy is free. It names the vendor's reason if all are exhausted.
func (g *Gateway) explainShortage(c *client) *failure {
	g.mu.Lock()
	defer g.mu.Unlock()
	explained := nothingFree
	if g.exhausted == 0 {
		return explained
	}
	for p := range g.candidatesLocked(c) {
		if p.spec.Exhausted == "" {
			return nothingFree
		}
		explained = accountExhausted(p.spec.Name + ": " + p.spec.Exhausted)
	}
	return explained
}

func earliest(a, b time.Time) time.Time {
	if a.IsZero() || b.Before(a) {
		return b
	}
	return a
}
