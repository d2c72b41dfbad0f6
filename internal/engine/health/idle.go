package health

import (
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// idleAfter is how long a list must be unused before its probes are postponed.
	idleAfter = 10 * time.Minute
	// idleInterval keeps 100 idle entries below 1 GB a month, also if a long certificate chain makes each probe take 6 kB.
	idleInterval = 30 * time.Minute
	// rechecksPerChange is how many postponed entries are probed when another entry fails or recovers. Each of them does the same, so a
	// change of the whole list is found in a few rounds. Restoring the whole list instead would keep one with a flaky entry from idling.
	rechecksPerChange = 2
)

// Used records that p has been leased or has carried a request, which restores the interval of its list. It does not block.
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
	// The request may have moved up because of a cheaper entry that has recovered since its last probe.
	for group, l := range e.lists {
		if group.Namespace == p.Key.Namespace && l.tier < p.Tier && len(l.failing) > 0 {
			e.useList(l)
		}
	}
}

// Wanted records that a request with the filter f has found no free proxy. That restores the interval of the lists whose failing entries
// could serve the request. It does not block.
func (e *Engine) Wanted(f policy.Filter) {
	e.mu.Lock()
	defer e.mu.Unlock()
	for group, l := range e.lists {
		visible := len(f.Namespaces) == 0 || slices.Contains(f.Namespaces, group.Namespace)
		justUsed := e.now()-l.usedAt < time.Second // This saves the comparison during a flood of refusals.
		if !visible || justUsed {
			continue
		}
		if l.failing.mayMatch(f) {
			e.useList(l)
		}
	}
}

// useList restores the interval of l, which can be nil.
func (e *Engine) useList(l *listState) {
	if l == nil {
		return
	}
	l.usedAt = e.now()
	e.restoreSome(l.postponedWorking, len(l.postponedWorking))
	e.restoreSome(l.postponedFailing, len(l.postponedFailing))
}

// restoreSome gives up to n of the postponed entries their regular interval. Their probes are spread out as in listedDelay.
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
	regular := interval(st.proxy)
	at := max(st.began+regular, e.now()+e.fraction(min(spread, regular)))
	if st.running == nil && at < st.next {
		e.schedule(st, at)
		e.wakeFor(at)
	}
}

// recheckOthers restores a few entries of the same list if r is the first result that contradicts the verdict of st.
func (e *Engine) recheckOthers(st *state, r Result) {
	j := &st.judge
	newlyFailed := !r.OK && j.verdict.Health == fleet.Healthy && j.fails == 0
	newlyPassed := r.OK && j.verdict.Health == fleet.Unhealthy && j.oks == 0
	if newlyFailed || newlyPassed {
		e.restoreSome(st.list.postponed(!r.OK), rechecksPerChange)
	}
}

// mayPostpone reports whether the next probe of st can wait for idleInterval.
func (st *state) mayPostpone(now time.Duration) bool {
	j := &st.judge
	switch {
	case st.list == nil || now-st.list.usedAt < idleAfter:
		return false
	case st.proxy.Next != nil || j.verdict.Held: // Only probes end a change of credentials or a shared cause.
		return false
	case j.verdict.Health == fleet.Healthy:
		return j.oks > 0
	case st.fellAt != never && now-st.fellAt < idleAfter: // Most outages are short.
		return false
	}
	return j.verdict.Health == fleet.Unhealthy && j.fails > 0
}

// scheduleNext schedules the probe that follows a result of st.
func (e *Engine) scheduleNext(st *state) {
	if isProbedRarely(st.proxy) && st.hasPassedBilledProbe() {
		e.schedule(st, st.began+perRequestInterval)
		e.uncount(st) // An old success must not outvote the proxies that see an outage.
		return
	}
	now := e.now()
	at := max(now, st.began+e.delay(st))
	if !st.mayPostpone(now) {
		e.schedule(st, at)
		return
	}
	// Each entry keeps its own time in the interval, so a list of 100 still gets about three probes a minute.
	if st.idleOffset == 0 {
		st.idleOffset = e.fraction(idleInterval)
	}
	e.schedule(st, at+idleInterval-(at+st.idleOffset)%idleInterval)
	st.list.postponed(!st.judge.failing())[st] = struct{}{}
	// An old success must not outvote the proxies that see an outage of the probe URL.
	e.uncount(st)
}
