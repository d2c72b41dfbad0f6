package exits

import (
	"cmp"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/scopes"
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
	// open says that the operator may have an exit for the request. avoid names the proxies that the operator must not choose.
	open  bool
	avoid []string
	// suspected says that some exit is being checked, cooling that some exit is in cooldown, and groupLeft that some exit is not in a blocked group.
	suspected, cooling, groupLeft bool
	// pause is the pause that ends first, and trial is the first trial of a blocked group. Each is zero if there is none.
	pause pause
	trial time.Time
	// refusingSite is the site.Site.Key under which a group is blocked, unless only its vendor has prohibited the site.
	refusingSite string
	// replacing says that a member of a pool is in cooldown, so that a new member may be on its way.
	replacing bool
	// unpaid is a Budget that keeps the request from some exit, or nil. Such exits count for nothing else.
	unpaid *accounting.BudgetAccount
}

// surveyCache has the recent surveys without an open exit. They are from since or later, and are valid until changed is closed.
type surveyCache struct {
	byKey   map[surveyKey]*survey
	since   time.Time
	changed <-chan struct{}
}

type surveyKey struct {
	login               gatewayapi.Digest
	selector, host      string
	session, bestEffort bool
	suitsPathTest       bool
	tiers               policy.Tiers
	classes             scopes.Classes
	perRequest          PerRequestUse
}

// surveyKey reports false if no other request would get the same survey.
func (c *candidates) surveyKey(tiers policy.Tiers) (_ surveyKey, isCommon bool) {
	r, excluded := c.request, &c.need.Exclusions
	excludesProxies := len(excluded.Failed)+len(excluded.Passed)+len(r.Barred) > 0
	hasOwnStanding := c.need.LastResort || c.inStrictSession() || r.isControl() || len(c.beside) > 0
	return surveyKey{
		login: c.client.Password, selector: c.client.Selector, host: r.Host, session: c.inSession(), bestEffort: r.Page.BestEffort, tiers: tiers,
		classes: scopes.Classes{Path: c.surveyClass(), Owner: r.classes.Owner}, perRequest: r.PerRequest, suitsPathTest: c.suitsPathTest(),
	}, !excludesProxies && !hasOwnStanding
}

// surveyClass returns the class of the request if any of its sites keeps a record of that class. All other requests for the host can share
// one survey.
func (c *candidates) surveyClass() scopes.Class {
	for k := range c.m.view.Kinds(c.client) {
		if c.m.evidence.Sites.Scopes(c.siteKey(k.Namespace)).Knows(c.request.classes.Path) {
			return c.request.classes.Path
		}
	}
	return scopes.Class{}
}

// recentSurvey returns the survey that a similar request has just taken, if that has found no open exit, and otherwise nil.
func (c *candidates) recentSurvey(tiers policy.Tiers) *survey {
	recent := &c.m.surveys
	if recent.changed != c.m.waiting.changed || c.now.Sub(recent.since) > surveyLifetime {
		*recent = surveyCache{}
		return nil
	}
	if key, isCommon := c.surveyKey(tiers); isCommon {
		return recent.byKey[key]
	}
	return nil
}

// survey is takeSurvey, unless there is a recentSurvey.
func (c *candidates) survey(tiers policy.Tiers) *survey {
	if s := c.recentSurvey(tiers); s != nil {
		return s
	}
	s, recent := c.takeSurvey(tiers), &c.m.surveys
	if key, isCommon := c.surveyKey(tiers); isCommon && !s.open && len(s.avoid) > 0 {
		if recent.byKey == nil {
			*recent = surveyCache{byKey: map[surveyKey]*survey{}, since: c.now, changed: c.m.waiting.changed}
		}
		recent.byKey[key] = s
	}
	return s
}

// takeSurvey sums up the exits of the request in those tiers, even if the request has left such a tier. It takes time in proportion to
// the number of those exits.
func (c *candidates) takeSurvey(tiers policy.Tiers) *survey {
	s, inAnyTier := &survey{}, *c
	inAnyTier.need = &Need{TunnelTest: c.need.TunnelTest, Exclusions: c.need.Exclusions}
	for p := range c.m.view.ClassOf(c.client).Members(tiers) {
		switch found := inAnyTier.eligible(anyExitOf(p), forMember); found {
		case unwanted, wrongTier, tooCostly:
		case unpaid:
			s.unpaid = cmp.Or(s.unpaid, p.ClosedBudget(c.client.Principal, c.now))
		default:
			c.addToSurvey(s, p, found)
		}
	}
	return s
}

// addToSurvey counts a proxy that the request could afford. found is its first obstacle, apart from its standing.
func (c *candidates) addToSurvey(s *survey, p *inventory.Proxy, found obstacle) {
	group := c.known(p.Spec.Namespace).Group(p.Spec.Group)
	s.groupLeft = s.groupLeft || !group.Blocked
	if group.Blocked && !group.Prohibited {
		s.refusingSite = c.siteKey(p.Spec.Namespace).Site
	}
	standing := c.standing(anyExitOf(p))
	if standing.Access == blocks.GroupBlocked {
		s.trial = timing.Earliest(s.trial, standing.Until)
	}
	switch {
	case found == inCooldown:
		s.cooling = true
		s.replacing = s.replacing || p.Spec.InPool()
	case found != noObstacle:
	case standing.Access == blocks.Open, c.inSession() && !isRefused(standing): // a session waits for its exit rather than move
		s.open = true
	default:
		s.suspected = s.suspected || standing.Access == blocks.AwaitsControl
		worthWaiting := standing.Access == blocks.AwaitsTest && (!standing.Unusable || len(c.need.Exclusions.Passed) == 0)
		if worthWaiting && (s.pause.until.IsZero() || standing.Until.Before(s.pause.until)) {
			s.pause = c.pauseOf(p, standing)
		}
		if len(s.avoid) < maxAvoided {
			s.avoid = append(s.avoid, p.Spec.Name)
		}
	}
}
