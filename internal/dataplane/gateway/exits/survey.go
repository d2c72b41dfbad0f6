package exits

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// surveyLifetime is for how long requests share a survey that has found no usable exit.
	// Otherwise each waiting request would go through the whole fleet again and again, under the
	// mutex that all principals need.
	surveyLifetime = 100 * time.Millisecond
	// maxSurveyLifetime is for how long the survey of a long list of proxies lasts if the end of
	// every pause and cooldown is known. Otherwise such a survey lasts for timing.Recheck.
	maxSurveyLifetime = time.Second
	// maxAvoided bounds the proxies that one request for a lease tells the operator to avoid.
	maxAvoided = 1000
)

// survey summarizes the state of the exits that an inspected request could use in some tiers, such
// as their cooldowns, pauses and blocks. The request uses it to decide what to wait for.
type survey struct {
	// open says that the operator may have an exit for the request.
	open bool
	// avoid names the proxies that the operator must not choose.
	avoid []string
	// suspected says that control requests are testing whether the site rejects some exit, or that
	// some exit has as many requests as it may have after a test of whether it rotates.
	suspected bool
	// cooling says that some exit is in cooldown.
	cooling bool
	// groupLeft says that some exit belongs to a group of proxies that the site has not blocked.
	groupLeft bool
	// pause is the pause that ends first, or zero if there is none.
	pause pause
	// trial is the earliest time at which a request may test a group of proxies that the site has
	// blocked, or zero if there is none.
	trial time.Time
	// refusingSite is the site.Site.Key of a site that has blocked a group of proxies. It is not
	// set for a group that is blocked only because its vendor prohibits the site.
	refusingSite string
	// replacing says that a proxy of a pool is in cooldown, so that the pool may be creating a
	// replacement.
	replacing bool
	// unpaid is a Budget that keeps the request from some exit, or nil. An exit that a Budget
	// excludes is not counted in the survey's other fields.
	unpaid *accounting.BudgetAccount
	// expires is when the survey must be taken again, which is no later than the first known end of
	// a pause or a cooldown.
	expires time.Time
	// keptUntil is until when the survey outlasts changes. It is zero unless maxAvoided proxies are held
	// back: a site that pauses that many causes a change for each, and each survey takes milliseconds.
	keptUntil time.Time
	// decisive names, for each of the survey's fields suspected, cooling, replacing and pause, the
	// proxy that has determined its value.
	decisive struct{ suspected, cooling, replacing, pause string }
}

// expireAt makes s expire no later than end. If end is unknown or has passed, s expires after
// timing.Recheck instead.
func (s *survey) expireAt(end, now time.Time) {
	if !end.After(now) {
		end = now.Add(timing.Recheck)
	}
	s.expires = timing.Earliest(s.expires, end)
}

// surveyCache has the recent surveys of exits that have found no usable exit. They were taken no
// earlier than the time in the field since, and are valid until the channel changed is closed.
type surveyCache struct {
	byKey   map[surveyKey]*survey
	since   time.Time
	changed <-chan struct{}
}

type surveyKey struct {
	login         gatewayapi.Digest
	selector      string
	host          string
	session       bool
	bestEffort    bool
	suitsPathTest bool
	hasPassed     bool
	tiers         policy.Tiers
	classes       scopes.Classes
	perRequest    PerRequestUse
}

// surveyKey returns the key under which requests share a survey of their exits. Requests with equal
// keys get the same survey, unless hasOwnStanding or excludesProxies is true for one of them.
func (c *candidates) surveyKey(tiers policy.Tiers) surveyKey {
	r := c.request
	return surveyKey{
		login: c.client.Password, selector: c.client.Selector, host: r.Host,
		session: c.inSession(), bestEffort: r.Page.BestEffort, tiers: tiers,
		classes:    scopes.Classes{Path: c.surveyClass(), Owner: r.classes.Owner},
		perRequest: r.PerRequest, suitsPathTest: c.suitsPathTest(),
		hasPassed: len(c.need.Exclusions.Passed) > 0,
	}
}

func (c *candidates) hasOwnStanding() bool {
	isSpecialSession := c.inStrictSession() || c.sessionHasVerdict()
	return c.need.LastResort || isSpecialSession || c.needsWorkingExit() || len(c.request.Barred) > 0
}

func (c *candidates) excludesProxies() bool {
	return len(c.need.Exclusions.Failed)+len(c.need.Exclusions.Passed) > 0
}

// mayShare reports whether the request can use the shared survey s, which was taken without regard
// to the proxies that this request excludes. A request with exclusions surveys a short list of
// proxies again in any case, because that is cheap.
func (c *candidates) mayShare(s *survey) bool {
	if !c.excludesProxies() {
		return true
	}

	excluded, d := slices.Concat(c.failedProxies(), c.passedProxies()), &s.decisive
	isDecisive := func(name string) bool {
		return slices.Contains([]string{d.suspected, d.cooling, d.replacing, d.pause}, name)
	}
	return !s.open && len(s.avoid) > longSearch+len(excluded) && !slices.ContainsFunc(excluded, isDecisive)
}

// surveyClass returns the class of the request's URL path if the site keeps a record of that class
// in any of the client's namespaces. Otherwise it returns zero, so that all other requests for the
// host can share one survey of their exits.
func (c *candidates) surveyClass() scopes.Class {
	for k := range c.m.view.Kinds(c.client) {
		if c.m.evidence.Sites.Scopes(c.siteKey(k.Namespace)).Knows(c.request.classes.Path) {
			return c.request.classes.Path
		}
	}
	return scopes.Class{}
}

// cachedSurvey returns the survey that a similar request has just taken, if that survey has found
// no usable exit, and otherwise nil.
func (c *candidates) cachedSurvey(tiers policy.Tiers) *survey {
	recent := &c.m.surveys
	if recent.changed != c.m.waiting.changed {
		maps.DeleteFunc(recent.byKey, func(_ surveyKey, s *survey) bool { return !s.keptUntil.After(c.now) })
	}
	if len(recent.byKey) == 0 || c.now.Sub(recent.since) >= maxSurveyLifetime {
		*recent = surveyCache{}
		return nil
	}
	if c.hasOwnStanding() {
		return nil
	}
	if s := recent.byKey[c.surveyKey(tiers)]; s != nil && s.expires.After(c.now) {
		return s
	}
	return nil
}

// hasRecentSurvey reports whether a similar request has just found no usable exit in those tiers,
// and whether that result is also valid for this request.
func (c *candidates) hasRecentSurvey(tiers policy.Tiers) bool {
	s := c.cachedSurvey(tiers)
	return s != nil && c.mayShare(s)
}

// survey summarizes the state of the request's exits in the given tiers, even if the request has
// already moved on to a higher tier.
func (c *candidates) survey(tiers policy.Tiers) *survey {
	c.sharesSurvey = false
	if !c.hasOwnStanding() {
		if s := c.commonSurvey(tiers); c.mayShare(s) {
			c.sharesSurvey = true
			return s
		}
	}
	return c.takeSurvey(tiers, c.need.Exclusions)
}

// commonSurvey returns a survey of the exits in the given tiers that similar requests can share,
// because it ignores the proxies that this request excludes.
func (c *candidates) commonSurvey(tiers policy.Tiers) *survey {
	if s := c.cachedSurvey(tiers); s != nil {
		return s
	}

	s, recent := c.takeSurvey(tiers, Exclusions{}), &c.m.surveys
	isLong := len(s.avoid) > longSearch
	if !isLong || s.suspected { // an overloaded exit becomes free without waking the waiting requests
		s.expireAt(c.now.Add(surveyLifetime), c.now)
	}
	if len(s.avoid) == maxAvoided {
		s.keptUntil = c.now.Add(surveyLifetime)
	}
	if !s.open && len(s.avoid) > 0 && (isLong || !c.excludesProxies()) {
		if recent.byKey == nil {
			*recent = surveyCache{byKey: map[surveyKey]*survey{}, since: c.now, changed: c.m.waiting.changed}
		}
		recent.byKey[c.surveyKey(tiers)] = s
	}
	return s
}

// takeSurvey surveys the exits in the given tiers, without the cache. It takes time in proportion
// to their number.
func (c *candidates) takeSurvey(tiers policy.Tiers, excluded Exclusions) *survey {
	s, inAnyTier := &survey{expires: c.now.Add(maxSurveyLifetime)}, *c
	inAnyTier.need = &Need{TunnelTest: c.need.TunnelTest, Exclusions: excluded}
	for p := range c.m.view.ClassOf(c.client).Members(tiers) {
		switch found := inAnyTier.firstObstacle(anyExitOf(p), forMember); found {
		case unwanted, wrongTier, tooCostly:
		case unpaid:
			s.unpaid = cmp.Or(s.unpaid, p.ClosedBudget(c.client.Payer(), c.now))
			s.expireAt(time.Time{}, c.now)
		default:
			c.addToSurvey(s, p, found)
		}
	}
	return s
}

// addToSurvey counts a proxy that the request could afford. found is the proxy's first obstacle
// other than heldBack.
func (c *candidates) addToSurvey(s *survey, p *inventory.Proxy, found obstacle) {
	group := c.known(p.Spec.Namespace).Group(p.Spec.Group)
	s.groupLeft = s.groupLeft || !group.Blocked
	if group.Blocked && !group.Prohibited {
		s.refusingSite = c.siteKey(p.Spec.Namespace).Site
	}

	atSite := c.standing(anyExitOf(p), heldBack, forTry)
	if atSite.obstacle == groupBlocked {
		s.trial = timing.Earliest(s.trial, atSite.until)
	}
	if atSite.access != open {
		s.expireAt(atSite.until, c.now)
	}

	switch {
	case found == inCooldown:
		s.expireAt(c.cooldowns.Of(anyExitOf(p), c.now).Until, c.now)
		s.cooling = true
		s.decisive.cooling = p.Spec.Name
		if p.Spec.InPool() {
			s.replacing = true
			s.decisive.replacing = p.Spec.Name
		}
	case found != noObstacle:
	case atSite.access == open, c.inSession() && atSite.obstacle&refusedBySite == 0:
		// a session waits for its exit rather than move
		s.open = true
	default:
		if atSite.obstacle == checking {
			s.suspected = true
			s.decisive.suspected = p.Spec.Name
		}
		worthWaiting := atSite.obstacle == paused && (!atSite.neverWorked || len(c.need.Exclusions.Passed) == 0)
		if worthWaiting && (s.pause.until.IsZero() || atSite.until.Before(s.pause.until)) {
			s.pause = c.pauseOf(p, atSite)
			s.decisive.pause = p.Spec.Name
		}
		if len(s.avoid) < maxAvoided {
			s.avoid = append(s.avoid, p.Spec.Name)
		}
	}
}
