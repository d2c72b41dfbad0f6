package blocks

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/logins"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
)

// This file builds the views that package rules reads. Nothing in it changes a Site.

func (m moment) factsView(sign site.Sign) rules.Facts {
	return rules.Facts{
		MeansLimit:    m.knows(meansLimit, sign),
		HasEnded:      m.site.facts.haveEnded(sign, m.now),
		MeansChance:   m.knows(meansChance, sign),
		MeansBadURL:   m.knows(meansBadURL, sign),
		RetryHelps:    m.knows(retryHelps, sign),
		BansByAddress: m.knows(bansByAddress, sign),
	}
}

// exitView describes the exit x, which has just got a rejection of the kind sign.
func (m moment) exitView(x *exit, sign site.Sign) rules.Exit {
	_, g := m.site.records(x.Exit)
	return rules.Exit{
		IsWorking:      x.phase == working,
		IsSuspected:    x.phase == suspected,
		IsUntried:      x.phase == untried,
		IsBeingChecked: x.phase == confirming,
		IsPaused:       x.phase == paused,

		WasServed:      x.served,
		HasWorked:      x.hasWorked(m.site.guardsStatic),
		Rotating:       x.Rotating,
		IsOnTrial:      x.role != noRole,
		GroupIsFailing: g.phase == open,
		HasManyPeers:   x.GroupSize > smallGroup,
		MayRest:        m.mayRest(x, sign),

		LastSign:     x.rejectionRun.sign,
		IsConfirmed:  x.rejectionRun.confirmed,
		IsProven:     x.episode.isProven(),
		HadLongPause: x.rejectionRun.pauses >= len(pauses),
		Rests:        x.rejectionRun.rest.count,
	}
}

// siteView describes the site as seen from x.
func (m moment) siteView(x *exit) rules.Site {
	h := &m.site.history
	return rules.Site{
		HasServed:       h.hasServed(),
		ServesOthers:    m.othersServe(x),
		EndWasConfirmed: h.nextEndTest.After(m.now),
		IsReleased:      m.site.Overview().IsReleased,
		Rejections:      h.rejections.Rejections(),
		FalseRejections: h.falseRejections.Rejections(),
	}
}

func (m moment) rejectionView(r *RejectedTry) rules.Rejection {
	s, url := m.site, r.url()
	x, _ := s.records(r.Exit)
	return rules.Rejection{
		Sign:       r.Sign,
		Known:      m.factsView(r.Sign),
		RetryAfter: r.RetryAfter,
		Request:    r.requestView(),
		Earlier:    r.earlierView(x),
		URL: rules.URL{
			IsSigned:          r.Link != ownership.Unsigned,
			FollowsDeadLink:   r.Link != ownership.Unsigned && s.urls.HasGivenUpInRun(),
			RefusedInARow:     s.urls.RefusedInARow(),
			LinkTests:         m.linkTests(r),
			WasGivenUp:        s.urls.WasGivenUp(url, r.Sign),
			RetriedInVain:     s.urls.RetriedInVain(url, r.Sign),
			HeadIsUnsupported: s.urls.HeadIsUnsupported(url, r.Sign),
			HeadIsUnproven:    s.urls.HeadIsUnproven(url, r.Sign),
		},
		Login: rules.Login{
			IsSent:    r.Login != 0,
			IsLimited: s.logins.IsLimitedWith(r.login(), r.Sign),
			IsStopped: s.logins.Status(r.login()).Phase == logins.Stopped,
		},
		Exit: m.exitView(x, r.Sign),
		Site: m.siteView(x),
	}
}

func (r *RejectedTry) requestView() rules.Request {
	return rules.Request{
		BestEffort:   r.BestEffort,
		NoControls:   r.Origin.NoControls,
		NoLearning:   r.Origin.NoLearning,
		NeedsProof:   r.NeedsProof,
		Corroborated: r.Corroborated,
		OldCookies:   r.OldCookies,
		KeepsExit:    r.KeepsExit,
		LacksControl: r.LacksControl(),
		IsLast:       r.Last,
		IsPaced:      r.Rates.Site > 0,
		Guesses:      r.Guesses,
	}
}

// earlierView describes the tries before r, whose exit is x.
func (r *RejectedTry) earlierView(x *exit) rules.EarlierTries {
	v := rules.EarlierTries{Count: len(r.Earlier), WasBlamed: r.wasBlamed(), SuspectURL: r.isSuspect()}
	v.Doubts, v.LongEnds = r.doubts()
	v.MetSameExit = len(r.Earlier) > 0 && r.Earlier[len(r.Earlier)-1].episode == x.episode
	return v
}

// checkView describes the check of the exit x for the tables of package rules.
func (m moment) checkView(x *exit, check *Check) rules.Check {
	sign := check.sign(x)
	v := rules.Check{
		Sign:        sign,
		Known:       m.factsView(sign),
		Exit:        m.exitView(x, sign),
		KnownOfLast: m.factsView(x.rejectionRun.sign),
		Site:        m.siteView(x),

		Source:       check.Control.Source,
		IsTrusted:    check.trusted,
		Rejected:     check.rejected,
		HasWaiting:   len(check.waiting) > 0,
		HasLogin:     len(check.waiting) > 0 && check.waiting[0].Login != 0,
		IsSigned:     len(check.waiting) > 0 && check.waiting[0].Link != ownership.Unsigned,
		LacksControl: check.lacksControl,
	}

	if x.episode != nil {
		v.RefusedURLs = x.episode.urls.Len()
	}
	return v
}

// newCheckView describes the check, which the rejection r has just begun.
func (m moment) newCheckView(x *exit, check *Check, r *RejectedTry) rules.NewCheck {
	_, g := m.site.records(x.Exit)
	return rules.NewCheck{
		Check:               m.checkView(x, check),
		EarlierTries:        len(r.Earlier),
		GuestsAreLimited:    x.guestQuotaEnds.After(m.now),
		FrontPageWasRefused: g.frontPageRefused,
	}
}

// responseView describes the result c of a control request of the check. x must have an episode.
func (m moment) responseView(x *exit, check *Check, c *ControlResult) rules.Response {
	return rules.Response{
		Check:    m.checkView(x, check),
		Got:      c.Sign,
		WasSent:  !c.Sent.IsZero(),
		IsNormal: c.Normal(),
		IsStatic: c.Static,

		IsRandom:         check.step.Random,
		HasWorkedBefore:  check.Control.Works,
		IsNewRefusal:     check.Control.UsualRefusal.Differs(c.Outline),
		WasJustFetched:   check.question == whyServedElsewhere,
		IsSameKindOfFile: check.isForSameKindOfFile(),
		IsOutsideSection: m.site.Scope.Excludes(check.Control.Path),

		RequestsRejected: x.episode.rejections - check.rejected,
		RefusedInARow:    m.site.urls.RefusedInARow(),
		LimitsClients:    m.now.Sub(m.site.history.toldToWait) <= meansLimit.lifetime(),
	}
}

// endedCheckView describes the check, which ends with that answer.
func (m moment) endedCheckView(x *exit, check *Check, answer rules.Answer) rules.EndedCheck {
	s := m.site
	atSite := s.history.suspectedOutage.urls
	v := rules.EndedCheck{
		Check:             m.checkView(x, check),
		Answer:            answer,
		ControlHasQuery:   check.Control.HasQuery(),
		ControlErred:      check.erred,
		RefusedURLsAtSite: atSite.Len(),
	}
	if len(check.waiting) == 0 || x.episode == nil {
		return v
	}

	first := check.waiting[0]
	v.HasExpired = !slices.ContainsFunc(check.waiting, func(r *RejectedTry) bool { return !s.urls.HasExpired(r.url()) })
	v.MayBeDead = first.link != rules.LinkTests{}
	v.IsStuck = first.OwnExit && first.Last
	v.RefusedInARow = s.urls.RefusedInARow()
	v.WasRefusedBefore = s.urls.IsDoubted(first.url())
	v.NewURLsInARow = min(s.urls.CountUndoubted(x.episode.urls), x.episode.inARow)
	if _, g := s.records(x.Exit); g.wasRefusedThroughout(x.Exit) {
		// A long proxy list would otherwise need a full run of refused URLs for each of its exits.
		v.NewURLsInARow = max(v.NewURLsInARow, s.urls.CountUndoubted(atSite))
	}
	return v
}

// waiterView describes r, which has waited for the control requests through x, which have ended in
// that way.
func (m moment) waiterView(r *RejectedTry, x *exit, end checkEnd) rules.Waiter {
	return rules.Waiter{
		Conclusion:     end.Then,
		Sign:           r.Sign,
		Known:          m.factsView(r.Sign),
		Checked:        end.sign,
		KnownOfChecked: m.factsView(end.sign),
		Exit:           m.exitView(x, r.Sign),
		BeganPause:     end.beganPause,
	}
}

// plannedView describes the rejection e, which has taken its exit from one state to the other.
// isNews is as in transition.addRejection.
func plannedView(before, after *exitState, isNews bool, e exitEvent, f exitFacts) rules.Planned {
	return rules.Planned{
		Action: e.action,
		Sign:   e.sign,

		WasServed:      before.served,
		IsBeingChecked: before.phase == confirming,
		IsOnTrial:      f.role != noRole,
		GroupIsBlocked: f.groupIsBlocked,

		WasTest:        isNews && after.phase == paused,
		IsLasting:      after.rejectionRun.lasting,
		StatesEnd:      after.rejectionRun.statesEnd(),
		StatesTrueEnds: f.statesTrueEnds,
	}
}

// culpritView describes an exit that has been shown to be the cause of the rejections in that run.
func culpritView(run rejectionRun, f exitFacts, now time.Time) rules.Culprit {
	return rules.Culprit{
		Sign:            run.sign,
		RejectedFor:     now.Sub(run.since),
		IsLasting:       run.lasting,
		StatesEnd:       run.statesEnd(),
		Pauses:          run.pauses - run.earlierPauses,
		SingledOut:      run.singledOut,
		OutlastedOutage: f.reopened.After(run.since),

		HasWorked:       f.hasWorked,
		Rotating:        f.rotating,
		Flaky:           f.flaky,
		IsOnTrial:       f.role != noRole,
		TrialMayBuy:     f.role == buyingTrial,
		IsOnlySuspected: f.isOnlySuspected,

		OthersServed:     f.othersServed,
		GroupHasWorked:   f.groupHasWorked,
		GroupServed:      f.groupServed,
		GroupStopped:     f.groupStopped,
		AwaitsComparison: f.awaitsComparison,
		PoolMayTry:       f.mayTry,
		BuysInVain:       f.buysInVain,
		BanOnlyHarms:     f.banOnlyHarms,

		HasEnded:       f.endsByItself,
		BansByAddress:  f.bansByAddress,
		IgnoresAddress: f.ignoresAddress,
		StatesTrueEnds: f.statesTrueEnds,
	}
}
