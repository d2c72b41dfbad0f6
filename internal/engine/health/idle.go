package health

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// idleAfter is how long an imported proxy list must be unused before its probes are postponed.
	idleAfter = 10 * time.Minute
	// idleInterval is the probe interval for the entries of an unused list. It keeps the traffic of
	// 100 entries below 1 GB a month, even if a long certificate chain makes each probe take 6 kB.
	idleInterval = 30 * time.Minute
	// rechecksPerChange is how many entries of an unused list are probed early when another entry
	// fails or recovers. Each entry that has changed too triggers further probes, so a change of
	// the whole list is found in a few rounds. If the whole list were restored to its regular
	// interval instead, a list with one flaky entry would never become idle.
	rechecksPerChange = 2
)

// Used records that p has been leased or has carried a request. If p belongs to an imported list that
// was probed rarely while unused, the list gets its regular probe interval back. Used does not block.
func (e *Engine) Used(p *fleet.Proxy) {
	if p.Source == "" && p.Tier == 0 {
		return
	}

	e.mu.Lock()
	defer e.mu.Unlock()

	e.useList(e.lists[p.Group()])
	if p.Tier == 0 {
		return
	}

	// The request may have used a more expensive tier only because a cheaper proxy is considered
	// failing, although that proxy has recovered since its last probe. The cheaper lists with
	// failing proxies therefore count as used too.
	for group, l := range e.lists {
		if group.Namespace == p.Key.Namespace && l.tier < p.Tier && len(l.failing) > 0 {
			e.useList(l)
		}
	}
}

// Wanted records that a request with the filter f has found no free proxy. Unused imported lists
// are probed rarely, so Wanted restores the regular probe interval of each list whose failing
// proxies could serve the request. It does not block.
func (e *Engine) Wanted(f policy.Filter) {
	e.mu.Lock()
	defer e.mu.Unlock()

	for group, l := range e.lists {
		visible := len(f.Namespaces) == 0 || slices.Contains(f.Namespaces, group.Namespace)
		justUsed := e.now()-l.usedAt < time.Second // This skips mayMatch when many requests find no proxy.
		if !visible || justUsed {
			continue
		}
		if l.failing.mayMatch(f) {
			e.useList(l)
		}
	}
}

// useList marks the imported list l as used, and restores the regular probe interval of its
// proxies. l can be nil.
func (e *Engine) useList(l *listState) {
	if l == nil {
		return
	}
	l.usedAt = e.now()
	e.restoreSome(l.postponedWorking, len(l.postponedWorking))
	e.restoreSome(l.postponedFailing, len(l.postponedFailing))
}

// restoreSome gives the regular probe interval back to up to n of the proxies whose probes were
// postponed because their list is unused. Their probes are spread out as in listedDelay.
func (e *Engine) restoreSome(postponed entrySet, n int) {
	spread := time.Duration(n) * spreadPerProxy
	for st := range postponed {
		if n == 0 {
			return
		}
		n--
		delete(postponed, st)
		e.restoreInterval(st, spread)
	}
}

func (e *Engine) restoreInterval(st *state, spread time.Duration) {
	regular := st.currentInterval()
	at := max(st.began+regular, e.now()+e.fraction(min(spread, regular)))
	if st.running == nil && at < st.next {
		e.schedule(st, at)
		e.wakeFor(at)
	}
}

// recheckOthers restores the regular probe interval of a few other proxies in the imported list of
// st, if r is the first probe result that contradicts the verdict of st.
func (e *Engine) recheckOthers(st *state, r Result) {
	j := &st.judge
	newlyFailed := !r.OK && j.verdict.Health == fleet.Healthy && j.fails == 0
	newlyPassed := r.OK && j.verdict.Health == fleet.Unhealthy && j.oks == 0
	if newlyFailed || newlyPassed {
		e.restoreSome(st.list.postponed(!r.OK), rechecksPerChange)
	}
}

// mayPostpone reports whether the next probe of st can wait for idleInterval, which is the long
// probe interval of an unused imported list.
func (st *state) mayPostpone(now time.Duration) bool {
	j := &st.judge
	switch {
	case st.list == nil || now-st.list.usedAt < idleAfter:
		return false
	case st.proxy.Next != nil || j.verdict.Held: // New credentials and held verdicts need probes to be resolved.
		return false
	case j.verdict.Health == fleet.Healthy:
		return j.oks > 0
	case st.fellAt != never && now-st.fellAt < idleAfter: // Most outages are short, so keep probing after a recent one.
		return false
	}
	return j.verdict.Health == fleet.Unhealthy && j.fails > 0
}

// scheduleNext schedules the probe that follows a result of st.
func (e *Engine) scheduleNext(st *state) {
	if isProbedRarely(st.proxy) && st.hasPassedBilledProbe() {
		e.schedule(st, st.began+perRequestInterval)
		e.uncount(st) // Its old success must not hide an outage that other proxies see.
		return
	}

	now := e.now()
	at := max(now, st.began+e.delay(st))
	if !st.mayPostpone(now) {
		e.schedule(st, at)
		return
	}

	// Each proxy of an unused list keeps its own offset within idleInterval, so a list of 100
	// proxies still gets about three probes a minute.
	if st.idleOffset == 0 {
		st.idleOffset = e.fraction(idleInterval)
	}
	e.schedule(st, at+idleInterval-(at+st.idleOffset)%idleInterval)
	st.list.postponed(!st.judge.failing())[st] = struct{}{}

	// The proxy is left out of the detection of shared outages, so that its old success cannot
	// outvote the proxies that see an outage of the probe URL.
	e.uncount(st)
}
