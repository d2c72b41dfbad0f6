package blocks

import (
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/internal/model"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

const (
	// noteMemory is how long something that a site has done is reported.
	noteMemory = 5 * time.Minute
	// shownAfter keeps rejections that pass within a moment out of the findings.
	shownAfter = time.Second
	// shareGrace is how long an exit still counts as paused after its pause, for its test.
	shareGrace = 2 * time.Second
)

// notes has what a site has done recently.
type notes map[gatewayapi.Conclusion]note

type note struct {
	sign        site.Sign
	first, last time.Time
}

// outweighedBy has the conclusions that another one with the same sign explains. Before a limit or a ban is known, its signs look like chance.
var outweighedBy = map[gatewayapi.Conclusion][]gatewayapi.Conclusion{
	gatewayapi.Errs:      {gatewayapi.Limits, gatewayapi.Recovered, gatewayapi.Firewalls},
	gatewayapi.Forbids:   {gatewayapi.Limits, gatewayapi.Recovered, gatewayapi.Firewalls},
	gatewayapi.Recovered: {gatewayapi.Limits, gatewayapi.Bans, gatewayapi.Firewalls},
}

// repeats reports whether the note about c only repeats another one.
func (all notes) repeats(c gatewayapi.Conclusion) bool {
	return slices.ContainsFunc(outweighedBy[c], func(stronger gatewayapi.Conclusion) bool {
		return model.LooksAlike(all[stronger].sign, all[c].sign)
	})
}

// outOfUse reports whether x, which is paused in s, takes no requests or is about to be tested.
func outOfUse(s *Site, x *exit, now time.Time) bool {
	_, g := s.records(x.Exit)
	awaitsOwnTest := now.Before(policy.Later(x.until, x.tested).Add(shareGrace))
	awaitsGroupsTest := g.phase == open && now.Before(g.until.Add(shareGrace))
	return x.check != nil || awaitsOwnTest || awaitsGroupsTest
}

func (x *exit) longPause() bool {
	return x.rejectionRun.pauses > 1 || x.until.Sub(x.rejectionRun.last) > outageTime
}

// isWorthShowing reports whether x, which is paused in s, is out of use for more than a moment.
func isWorthShowing(s *Site, x *exit, now time.Time) bool {
	return outOfUse(s, x, now) && x.longPause()
}

// pausedExits sums up those that have been paused for more than a moment.
type pausedExits struct {
	count int
	// first is the oldest rejection run, or nil, and end the first one that the site has stated.
	first *rejectionRun
	end   time.Time
}

func sumUp(s *Site, now time.Time) (p pausedExits) {
	for _, x := range s.paused {
		k := &x.rejectionRun
		if !isWorthShowing(s, x, now) || now.Sub(k.since) < shownAfter {
			continue
		}
		p.count++
		if p.first == nil || k.since.Before(p.first.since) {
			p.first = k
		}
		if k.namesEnd() && k.end.After(now) && !isOutdated(s, k, now) {
			p.end = timing.Earliest(p.end, k.end)
		}
	}
	return p
}

// isOutdated reports whether k has a distant end that the site has stated before its pages returned. The exit's next test will show more.
func isOutdated(s *Site, k *rejectionRun, now time.Time) bool {
	return k.end.Sub(now) > model.LongestPause && s.history.outage.ended.After(k.last)
}

// rejectsOnlyUnusedExits reports whether the sign of k has hit only exits that have had no page, so that they can have exceeded no rate.
func rejectsOnlyUnusedExits(s *Site, k *rejectionRun, now time.Time) bool {
	return !k.namesEnd() && !k.sign.Temporary && s.countersBySign.get(k.sign, now).rejections == 0
}

// findingsOf returns what s does now, and what it has done recently.
func findingsOf(s *Site, now time.Time) (all []gatewayapi.Finding) {
	p := sumUp(s, now)
	add := func(c gatewayapi.Conclusion, sign site.Sign, since time.Time, exits int) {
		f := gatewayapi.Finding{
			Namespace: s.key.Namespace, Host: s.Host, Principal: s.principal, Conclusion: c, Sign: sign.Name, For: gatewayapi.MillisOf(now.Sub(since)), Exits: exits,
			Section: s.Scope.Section,
		}
		known := groundsOf(s, sign, now)
		switch confidenceOf(c, known) {
		case unsaid:
			return
		case unsure:
			f.Unsure = true
		case certain:
		}
		if platform, isPlatform := site.ParsePlatformKey(s.key.Site); isPlatform {
			f.Platform = platform
		}
		if c == gatewayapi.Limits {
			loginEnd := s.Logins.statedEnd(sign)
			f.Login = known.onLogin
			f.EndsIn = gatewayapi.MillisOf(policy.Later(policy.Later(p.end, loginEnd), now).Sub(now))
		}
		s.refused.doubt.qualify(&f)
		all = append(all, f)
	}
	limit, down := s.notes[gatewayapi.Limits], s.Overview().DownSince
	// A limit can close the site to every exit for a while.
	mayBeLimit := model.LooksAlike(limit.sign, s.history.suspectedOutage.paused) && now.Sub(down) < model.SlowBanAfter
	switch {
	case p.first != nil && limit.sign == p.first.sign, mayBeLimit:
	case !down.IsZero() && now.Sub(down) >= shownAfter && now.Sub(s.seen) < noteMemory: // nothing has shown that it is back
		add(gatewayapi.Down, s.history.suspectedOutage.paused, down, p.count)
	case p.first == nil:
	case p.first.sign.Outcome == site.Limited && rejectsOnlyUnusedExits(s, p.first, now):
		add(gatewayapi.Failing, p.first.sign, p.first.since, p.count)
	case p.first.sign.Outcome == site.Limited, p.first.sign.Outcome == site.Refused && p.first.namesEnd():
		add(gatewayapi.Limits, p.first.sign, p.first.since, p.count)
	case p.first.sign.Outcome == site.Refused:
		add(gatewayapi.Testing, p.first.sign, p.first.since, p.count)
	default:
		add(gatewayapi.Failing, p.first.sign, p.first.since, p.count)
	}
	live := len(all)
	for c, n := range s.notes {
		isMinor := c == gatewayapi.Errs || c == gatewayapi.Recovered
		switch {
		case s.notes.repeats(c), c == gatewayapi.NoControl && !s.controls.hasOnlyUnfitPages():
		case live > 0 && isMinor, live > 0 && all[0].Conclusion == c: // what the site does now says more
		default:
			add(c, n.sign, n.first, 0)
		}
	}
	return all
}

// Report adds the blocked groups, the findings and the pauses to r. shared says that there are several principals, of which each gets its share of the room.
func (t *Table) Report(r *gatewayapi.Report, shared bool, now time.Time) {
	var groups, findings, paused, ownPauses fair.Counts
	for g, s := range t.blocked {
		if groups.Take(s.principal, gatewayapi.MaxBlockedGroups, shared) {
			r.Blocked = append(r.Blocked, gatewayapi.BlockedGroup{
				Namespace: s.key.Namespace, Group: g.name, Host: s.Host, Principal: s.principal, NextTrial: gatewayapi.MillisOf(max(g.until.Sub(now), 0)),
			})
		}
	}
	for s := range t.troubled {
		maps.DeleteFunc(s.notes, func(_ gatewayapi.Conclusion, n note) bool { return now.Sub(n.last) > noteMemory })
		found, busy := findingsOf(s, now), false
		for _, f := range found {
			if findings.Take(s.principal, gatewayapi.MaxFindings, shared) {
				r.Findings = append(r.Findings, f)
			}
		}
		for _, x := range s.paused {
			busy = busy || outOfUse(s, x, now)
			if isWorthSharing(s, x, now) && paused.Take(s.principal, gatewayapi.MaxPauses, shared) {
				r.Pauses = append(r.Pauses, pauseOf(s, x, now))
			} else if isWorthShowing(s, x, now) && ownPauses.Take(s.principal, gatewayapi.MaxPauses, shared) {
				r.OwnPauses = append(r.OwnPauses, pauseOf(s, x, now))
			}
		}
		if !busy && len(found) == 0 && len(s.notes) == 0 {
			delete(t.troubled, s)
		}
	}
}
