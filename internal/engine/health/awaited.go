package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	// roundInterval is the time between two rounds of early probes, which look for a working proxy
	// while requests are waiting for one.
	roundInterval = time.Second
	// probesPerRound bounds the early probes that one round starts, across the whole fleet, for
	// requests that are waiting for a proxy.
	probesPerRound = 5
	// filtersPerRound bounds how many filters of waiting requests one round of early probes
	// considers, because each filter needs a scan of the fleet while the engine's lock is held.
	filtersPerRound = 8
	// restartTime is how long a proxy that has become Unhealthy is assumed to be restarting.
	restartTime = time.Minute
	// costlyInterval is the minimum time from any probe of a proxy to an early probe for the sake
	// of waiting requests, if probes cost money or may lock an account. It does not apply during
	// the restartTime after a Healthy proxy has become Unhealthy.
	costlyInterval = 15 * time.Second
)

// awaited has the filters of the requests that wait for a proxy. Engine.mu guards it.
type awaited struct {
	byText    map[string]*awaitedFilter
	nextRound time.Duration
}

type awaitedFilter struct {
	policy.Filter
	requests int
}

// Awaited records that a request with the filter f waits for a proxy, until done is called. While
// no proxy that f selects is available, the failing proxies among them are probed about every
// second. Neither Awaited nor done blocks.
func (e *Engine) Awaited(f policy.Filter) (done func()) {
	text := fmt.Sprintf("%q %q %t", f.Namespaces, f.Selector, f.StatedOnly)
	e.mu.Lock()
	defer e.mu.Unlock()

	filter := e.awaited.byText[text]
	if filter == nil {
		filter = &awaitedFilter{Filter: f}
		e.awaited.byText[text] = filter
		e.wakeFor(e.awaited.nextRound)
	}

	filter.requests++
	return func() {
		e.mu.Lock()
		defer e.mu.Unlock()
		filter.requests--
		if filter.requests == 0 {
			delete(e.awaited.byText, text)
		}
	}
}

// probeAwaited schedules a round of early probes of the failing proxies that could serve requests which
// are waiting for a proxy, if such a round is due. It returns the time of the next round, or never.
func (e *Engine) probeAwaited(now time.Duration) (next time.Duration) {
	a := &e.awaited
	if len(a.byText) == 0 {
		return never
	}
	if now < a.nextRound {
		return a.nextRound
	}

	a.nextRound = now + roundInterval
	var round []*state
	filters := 0
	for _, f := range a.byText { // Map order is random, so no filter is always left out of the round.
		round = e.addAwaited(round, f.Filter, now)
		filters++
		if filters == filtersPerRound {
			break
		}
	}

	for _, st := range round {
		e.schedule(st, now)
	}
	return a.nextRound
}

// addAwaited returns the proxies that most urgently need an early probe for the sake of waiting
// requests. It chooses from round, the proxies chosen so far, and from the proxies that the request
// filter f selects. It returns round unchanged if f selects an available proxy.
func (e *Engine) addAwaited(round []*state, f policy.Filter, now time.Duration) []*state {
	chosen := slices.Clone(round)
	for _, st := range e.states {
		switch p := st.proxy; {
		case p.Cordoned, p.Draining, p.Deleting, !p.Passes(f):
		case st.judge.verdict.Health == fleet.Healthy:
			return round
		case st.mayProbeForWaiter(now) && !slices.Contains(chosen, st):
			at, _ := slices.BinarySearchFunc(chosen, st, func(a, b *state) int { return compareUrgency(a, b, now) })
			chosen = slices.Insert(chosen, at, st)
			chosen = chosen[:min(len(chosen), probesPerRound)]
		}
	}
	return chosen
}

// mayProbeForWaiter reports whether the next probe of st may be brought forward for a waiting
// request. A proxy without a verdict is left alone, because it may be booting and quick failures
// would make it Unhealthy.
func (st *state) mayProbeForWaiter(now time.Duration) bool {
	v := &st.judge.verdict
	if v.Health != fleet.Unhealthy || st.running != nil || st.paused || st.next <= now {
		return false
	}

	isCostly := isPaid(st.proxy) || v.Reason == v1alpha1.ReasonProxyAuthFailed
	if isCostly && !st.mayBeRestarting(now) {
		return now-st.began >= costlyInterval
	}
	return now-st.began >= roundInterval/2
}

// isPaid reports whether the vendor of p probably bills the traffic of probes.
func isPaid(p *fleet.Proxy) bool { return p.Price.IsMetered() || p.Rotating != nil }

func (st *state) mayBeRestarting(now time.Duration) bool {
	return st.fellAt != never && now-st.fellAt < restartTime
}

// compareUrgency orders proxies for early probes. A proxy that worked until recently comes before
// list entries that have long been dead. Otherwise the proxy with the oldest probe comes first, so
// that all take turns.
func compareUrgency(a, b *state, now time.Duration) int {
	switch restarting := a.mayBeRestarting(now); {
	case restarting == b.mayBeRestarting(now):
		return cmp.Compare(a.began, b.began)
	case restarting:
		return -1
	}
	return 1
}
