package exits

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/sections"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// surveyLifetime is for how long requests share a survey without an open exit. Otherwise each waiting request would go through the
	// whole fleet again and again, under the mutex that all principals need.
	surveyLifetime = 100 * time.Millisecond
	// maxAvoided bounds the proxies that one request for a lease names.
	maxAvoided = 1000
)

// survey sums up the exits that an inspected request could have in some tiers.
type survey struct {
	// open says that the operator may have an exit for the request. avoid names those that it must not choose.
	open  bool
	avoid []string
	// suspected and cooling say that some exit is, and groupLeft that some is not in a blocked group.
	suspected, cooling, groupLeft bool
	// pause is the one that ends first, and trial the first trial of a blocked group. Each is zero if there is none.
	pause pause
	trial time.Time
	// replacing says that a member of a pool is in cooldown, so that a new one may be on its way.
	replacing bool
	// unpaid is a Budget that keeps the request from some exit, or nil. Such exits count for nothing else.
	unpaid *accounting.BudgetAccount
}

// surveyCache has the recent surveys without an open exit. They are from since or later, and valid while changed is that of the view.
type surveyCache struct {
	byKey   map[surveyKey]*survey
	since   time.Time
	changed <-chan struct{}
}

type surveyKey struct {
	login               gatewayapi.Digest
	selector, host      string
	session, bestEffort bool
	tiers               policy.Tiers
	class               sections.Class
}

// surveyKey returns false if the survey of r is its own.
func (r *request) surveyKey(tiers policy.Tiers) (surveyKey, bool) {
	common := len(r.failed.proxies) == 0 && len(r.passed.proxies) == 0 && len(r.query.Barred) == 0 && !r.lastResort && !r.strict() && r.query.Peer != nobody && len(r.beside) == 0
	return surveyKey{
		login: r.client.Password, selector: r.client.Selector, host: r.query.Host, session: r.client.Session != "", bestEffort: r.query.Page.BestEffort, tiers: tiers,
		class: r.surveyClass(),
	}, common
}

// find returns the survey that a request like r has just had, if it had no open exit, and otherwise nil.
func (all *surveyCache) find(r *request, tiers policy.Tiers, now time.Time) *survey {
	if all.changed != r.m.view.changed || now.Sub(all.since) > surveyLifetime {
		*all = surveyCache{}
		return nil
	}
	if key, common := r.surveyKey(tiers); common {
		return all.byKey[key]
	}
	return nil
}

// survey is takeSurvey, unless a request like r has just had one.
func (r *request) survey(tiers policy.Tiers, now time.Time) *survey {
	recent := &r.m.surveys
	if s := recent.find(r, tiers, now); s != nil {
		return s
	}
	s := r.takeSurvey(tiers, now)
	if key, common := r.surveyKey(tiers); common && !s.open && len(s.avoid) > 0 {
		if recent.byKey == nil {
			*recent = surveyCache{byKey: map[surveyKey]*survey{}, since: now, changed: r.m.view.changed}
		}
		recent.byKey[key] = s
	}
	return s
}

// takeSurvey sums up the exits of r in those tiers. It takes time in proportion to their number.
func (r *request) takeSurvey(tiers policy.Tiers, now time.Time) *survey {
	s, v, host := &survey{}, r.m.view, r.query.Host
	for p := range v.classOf(r.client).members(tiers) {
		if !r.client.wants(p) || !r.siteAllows(p.spec.Namespace, p.tier) {
			continue
		}
		if closed := p.closedBudget(r.client.Principal, now); closed != nil {
			s.unpaid = cmp.Or(s.unpaid, closed)
			continue
		}
		known := r.known(p.spec.Namespace)
		s.groupLeft = s.groupLeft || !known.Group(p.spec.Group).Blocked
		standing := r.standing(exit{proxy: p}, now)
		if standing.Access == blocks.GroupBlocked {
			s.trial = timing.Earliest(s.trial, standing.Until)
		}
		switch {
		case r.hasTried(p):
		case v.cooldowns.of(p, host, now).Active():
			s.cooling = true
			s.replacing = s.replacing || p.spec.inPool()
		case standing.Access == blocks.Open, r.client.Session != "" && !refused(standing): // a session waits for its exit rather than move
			s.open = true
		default:
			s.suspected = s.suspected || standing.Access == blocks.AwaitsControl
			worthWaiting := standing.Access == blocks.AwaitsTest && (!standing.Unusable || len(r.passed.proxies) == 0)
			if worthWaiting && (s.pause.until.IsZero() || standing.Until.Before(s.pause.until)) {
				s.pause = r.pauseOf(p, standing)
			}
			if len(s.avoid) < maxAvoided {
				s.avoid = append(s.avoid, p.spec.Name)
			}
		}
	}
	return s
}
