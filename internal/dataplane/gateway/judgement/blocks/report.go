package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/findings"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// This file connects a Site with package findings, and writes the gateway's report.

// testGrace is how long an exit still counts as paused after its pause, while a request tests
// whether it works again.
const testGrace = 2 * time.Second

// note remembers for the operator that a response of that kind suggests the conclusion c.
func (m moment) note(c gatewayapi.Conclusion, sign site.Sign) {
	m.site.findings.Add(c, sign, m.now)
	m.site.table.troubled[m.site] = struct{}{}
}

// doubtRefusals notes the conclusion c, for which r and the refusals before it are the only evidence.
func (m moment) doubtRefusals(r *RejectedTry, c gatewayapi.Conclusion) {
	m.note(c, r.Sign)

	// Other refusals, such as a known block page, do not mean a forbidden URL.
	mayBeForbidden := model.IsPlain403(r.Sign) && !m.knows(retryHelps, r.Sign)
	if prefix := m.site.urls.RefusedPrefix(); mayBeForbidden && prefix != "" {
		m.site.findings.AddDoubt(findings.Doubt{
			Sign: r.Sign, OnLogin: c == gatewayapi.Limits, Prefix: prefix, Principal: r.Origin.Principal,
		})
	}
}

// Report adds the blocked groups, the findings and the pauses to r. shared says that there are several
// principals, of which each gets its share of the room.
func (t *Table) Report(r *gatewayapi.Report, shared bool, now time.Time) {
	t.reportBlocked(r, shared, now)
	r.Treatments, t.treatments = append(r.Treatments, t.treatments...), nil

	var reported, paused, ownPauses fair.Counts
	for s := range t.troubled {
		s.findings.Expire(now)
		m := moment{s, now}
		found := m.findings()
		for _, f := range found {
			if reported.Take(s.principal, gatewayapi.MaxFindings, shared) {
				r.Findings = append(r.Findings, f)
			}
		}

		hasPauses := false
		for _, x := range s.paused {
			hasPauses = hasPauses || m.isOutOfUse(x)
			if m.isWorthSharing(x) && paused.Take(s.principal, gatewayapi.MaxPauses, shared) {
				r.Pauses = append(r.Pauses, m.pauseOf(x))
			} else if m.isWorthShowing(x) && ownPauses.Take(s.principal, gatewayapi.MaxPauses, shared) {
				r.OwnPauses = append(r.OwnPauses, m.pauseOf(x))
			}
		}

		if !hasPauses && len(found) == 0 && s.findings.Len() == 0 {
			delete(t.troubled, s)
		}
	}
}

func (t *Table) reportBlocked(r *gatewayapi.Report, shared bool, now time.Time) {
	var groups fair.Counts
	for g, s := range t.blocked {
		if groups.Take(s.principal, gatewayapi.MaxBlockedGroups, shared) {
			r.Blocked = append(r.Blocked, gatewayapi.BlockedGroup{
				Namespace: s.key.Namespace, Group: g.name, Host: s.Host, Principal: s.principal,
				NextTrial: gatewayapi.MillisOf(max(g.until.Sub(now), 0)), ByVendor: g.byVendor,
			})
		}
	}
}

// findings returns what the site does now, and what it has done recently.
func (m moment) findings() (all []gatewayapi.Finding) {
	s := m.site
	paused, firstEnd := m.pausedExits()
	present := findings.Present{
		Paused:            paused,
		DownSince:         s.Overview().DownSince,
		OutageSign:        s.history.suspectedOutage.paused,
		LastRequest:       s.seen,
		HasOnlyUnfitPages: s.controls.HasOnlyUnfitPages(),
	}

	for _, claim := range s.findings.Claims(present, m.now) {
		grounds := m.groundsFor(claim.Sign)
		confidence := findings.ConfidenceOf(claim.Conclusion, grounds)
		if confidence == findings.Unsaid {
			continue
		}

		f := m.findingOf(claim)
		f.Unsure = confidence == findings.Unsure
		if claim.Conclusion == gatewayapi.Limits {
			loginEnd, _ := s.logins.AnyLimitedWith(claim.Sign)
			f.Login = grounds.OnLogin
			f.EndsIn = gatewayapi.MillisOf(policy.Later(policy.Later(firstEnd, loginEnd), m.now).Sub(m.now))
		}
		all = append(all, s.findings.Qualified(f))
	}
	return all
}

// findingOf adds to a claim which site it is about.
func (m moment) findingOf(claim findings.Claim) gatewayapi.Finding {
	s := m.site
	f := gatewayapi.Finding{
		Namespace: s.key.Namespace, Host: s.Host, Section: s.Scope.Section, Principal: s.principal,
		Conclusion: claim.Conclusion, Sign: claim.Sign.Name, Exits: claim.Exits,
		For: gatewayapi.MillisOf(m.now.Sub(claim.Since)),
	}
	if platform, isPlatform := site.ParsePlatformKey(s.key.Site); isPlatform {
		f.Platform = platform
	}
	return f
}

// groundsFor collects what is known about that kind of rejection.
func (m moment) groundsFor(sign site.Sign) findings.Grounds {
	s := m.site
	counted := s.countersBySign.get(sign, m.now)
	_, limitsLogin := s.logins.AnyLimitedWith(sign)
	g := findings.Grounds{
		Counts:    counted.Counts,
		Sign:      sign,
		HasEnded:  s.facts.haveEnded(sign, m.now),
		OnLogin:   limitsLogin || s.Scope.IsCredentials,
		HadOutage: s.history.outages > 0 || s.history.suspectedOutage.paused != site.Sign{},
		RateHelps: counted.comparison.Confirms(),
	}

	for key, until := range s.facts {
		switch {
		case key.fact != meansLimit, !until.After(m.now):
		case model.LooksAlike(key.sign, sign):
			g.MeansLimit = true
		default:
			g.HasOtherLimit = true
		}
	}
	return g
}

// pausedExits sums up the exits that have been paused for more than a moment. firstEnd is the earliest
// end that the site has stated to them, or zero.
func (m moment) pausedExits() (p findings.PausedExits, firstEnd time.Time) {
	for _, x := range m.site.paused {
		run := &x.rejectionRun
		if !m.isWorthShowing(x) || m.now.Sub(run.since) < findings.ShownAfter {
			continue
		}

		p.Count++
		if p.Count == 1 || run.since.Before(p.Since) {
			p.Sign, p.Since, p.StatesEnd = run.sign, run.since, run.statesEnd()
		}
		if run.statesEnd() && run.end.After(m.now) && !m.hasOutdatedEnd(run) {
			firstEnd = timing.Earliest(firstEnd, run.end)
		}
	}

	hasHitUsedExit := m.site.countersBySign.get(p.Sign, m.now).Rejections > 0
	p.HitsOnlyUnusedExits = !p.StatesEnd && !p.Sign.Temporary && !hasHitUsedExit
	return p, firstEnd
}

// hasOutdatedEnd reports whether the run has a distant end that the site stated before it began to
// serve pages again. The next request through the exit will show whether that end holds.
func (m moment) hasOutdatedEnd(run *rejectionRun) bool {
	return run.end.Sub(m.now) > model.LongestPause && m.site.history.outage.ended.After(run.last)
}

// isOutOfUse reports whether the paused exit x takes no requests, or is about to be tested.
func (m moment) isOutOfUse(x *exit) bool {
	_, g := m.site.records(x.Exit)
	awaitsOwnTest := m.now.Before(policy.Later(x.until, x.tested).Add(testGrace))
	awaitsGroupsTest := g.phase == open && m.now.Before(g.until.Add(testGrace))
	return x.check != nil || awaitsOwnTest || awaitsGroupsTest
}

// isWorthShowing reports whether the paused exit x is out of use for more than a moment.
func (m moment) isWorthShowing(x *exit) bool { return m.isOutOfUse(x) && x.hasLongPause() }

func (x *exit) hasLongPause() bool {
	return x.rejectionRun.pauses > 1 || x.until.Sub(x.rejectionRun.last) > model.OutageTime
}
