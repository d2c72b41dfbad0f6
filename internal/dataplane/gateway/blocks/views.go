package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks/rules"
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

// exitView describes x, which has just got that sign.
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
		Rejections:      h.rejections.count(),
		FalseRejections: h.falseRejections.count(),
	}
}

func (m moment) rejectionView(r *RejectedTry) rules.Rejection {
	s := m.site
	x, _ := s.records(r.Exit)
	return rules.Rejection{
		Sign:       r.Sign,
		Known:      m.factsView(r.Sign),
		RetryAfter: r.RetryAfter,
		Request:    r.requestView(),
		Earlier:    r.earlierView(x),
		URL: rules.URL{
			WasGivenUp:        s.badURLs.has(r),
			RetriedInVain:     s.badURLs.inVain[r.principalSign()],
			HeadIsUnsupported: s.heads.explain(r),
			HeadIsUnproven:    s.heads.areDoubtful(r),
		},
		Login: rules.Login{IsSent: r.Login != 0, IsLimited: s.Logins.limitedBy(r), IsStopped: s.Logins.isStopped(&r.Request)},
		Exit:  m.exitView(x, r.Sign),
		Site:  m.siteView(x),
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
		Guesses:      r.Guesses,
	}
}

// earlierView describes the tries before r, whose exit is x.
func (r *RejectedTry) earlierView(x *exit) rules.EarlierTries {
	v := rules.EarlierTries{Count: len(r.Earlier), WasBlamed: !r.isFirst(), SuspectURL: r.isSuspect()}
	v.Doubts, v.LongEnds = r.doubts()
	v.MetSameExit = len(r.Earlier) > 0 && r.Earlier[len(r.Earlier)-1].episode == x.episode
	return v
}

// checkView describes q, which is about x.
func (m moment) checkView(x *exit, q *Check) rules.Check {
	sign := q.sign(x)
	v := rules.Check{
		Sign:        sign,
		Known:       m.factsView(sign),
		Exit:        m.exitView(x, sign),
		KnownOfLast: m.factsView(x.rejectionRun.sign),
		Site:        m.siteView(x),

		Source:       q.Control.Source,
		Rejected:     q.rejected,
		HasWaiting:   len(q.waiting) > 0,
		HasLogin:     len(q.waiting) > 0 && q.waiting[0].Login != 0,
		LacksControl: q.lacksControl,
	}
	if x.episode != nil {
		v.RefusedURLs = len(x.episode.urls)
	}
	return v
}

// newCheckView describes q, which r has just begun.
func (m moment) newCheckView(x *exit, q *Check, r *RejectedTry) rules.NewCheck {
	_, g := m.site.records(x.Exit)
	return rules.NewCheck{
		Check:               m.checkView(x, q),
		EarlierTries:        len(r.Earlier),
		GuestsAreLimited:    x.guestQuotaEnds.After(m.now),
		FrontPageWasRefused: g.frontPageRefused,
	}
}

// responseView describes the result c of a control of q. x must have an episode.
func (m moment) responseView(x *exit, q *Check, c *ControlResult) rules.Response {
	return rules.Response{
		Check:    m.checkView(x, q),
		Got:      c.Sign,
		WasSent:  !c.Sent.IsZero(),
		IsNormal: c.Normal(),
		IsStatic: c.Static,

		IsRandom:         q.step.Random,
		IsTrusted:        q.trusted,
		HasWorkedBefore:  q.Control.Works,
		WasJustFetched:   q.question == whyServedElsewhere,
		IsSameKindOfFile: q.isForSameKindOfFile(),

		RequestsRejected: x.episode.rejections - q.rejected,
		RefusedInARow:    m.site.refused.inARow,
		LimitsClients:    m.now.Sub(m.site.history.toldToWait) <= meansLimit.lifetime(),
	}
}

// endedCheckView describes q, which ends with that answer.
func (m moment) endedCheckView(x *exit, q *Check, answer rules.Answer) rules.EndedCheck {
	s := m.site
	atSite := s.history.suspectedOutage.urls
	v := rules.EndedCheck{
		Check:             m.checkView(x, q),
		Answer:            answer,
		ControlHasQuery:   hasQuery(q.Control.Path),
		ControlErred:      q.erred,
		RefusedURLsAtSite: len(atSite),
	}
	if len(q.waiting) == 0 || x.episode == nil {
		return v
	}

	v.WasRefusedBefore = s.doubted.has(q.waiting[0])
	v.NewURLsInARow = min(s.doubted.others(x.episode.urls), x.episode.inARow)
	if _, g := s.records(x.Exit); g.wasRefusedThroughout(x.Exit) {
		// A long list would otherwise need that many URLs for each of its exits.
		v.NewURLsInARow = max(v.NewURLsInARow, s.doubted.others(atSite))
	}
	return v
}

// waiterView describes r, which has waited for a check of x that has ended in that way.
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

// culpritView describes an exit that has been shown to be the cause of the rejections in k.
func culpritView(k rejectionRun, f exitFacts, now time.Time) rules.Culprit {
	return rules.Culprit{
		Sign:            k.sign,
		RejectedFor:     now.Sub(k.since),
		IsLasting:       k.lasting,
		StatesEnd:       k.namesEnd(),
		Pauses:          k.pauses - k.earlierPauses,
		SingledOut:      k.singledOut,
		OutlastedOutage: f.reopened.After(k.since),

		HasWorked:   f.hasWorked,
		Rotating:    f.rotating,
		Flaky:       f.flaky,
		IsOnTrial:   f.role != noRole,
		TrialMayBuy: f.role == buyingTrial,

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
