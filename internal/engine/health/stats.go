package health

import "time"

// WorkerPoolStats is how busy one of the worker pools is: fast for targets that were not failing, slow for those that were and for probes
// that take long.
type WorkerPoolStats struct {
	Name string
	// InFlight are the probes under way, of at most Limit.
	InFlight, Limit int
	// Overdue are the probes that are due but have not begun, Delay is how late the first of them is; 0 when none is.
	Overdue int
	Delay   time.Duration
}

// WorkerPools returns how busy the worker pools are, fast first. It takes time in proportion to the fleet, with the engine's lock held:
// 10,000 proxies are a fraction of a millisecond.
func (e *Engine) WorkerPools() []WorkerPoolStats {
	e.mu.Lock()
	defer e.mu.Unlock()
	out := []WorkerPoolStats{
		{Name: "fast", InFlight: e.workers.inUse[fast], Limit: e.workers.fastCap},
		{Name: "slow", InFlight: e.workers.inUse[slow], Limit: e.workers.slowCap},
	}
	now := e.now()
	for _, st := range e.states {
		if st.next == never || st.next > now {
			continue
		}
		pool := &out[fast]
		if st.judge.failing() {
			pool = &out[slow]
		}
		pool.Overdue++
		pool.Delay = max(pool.Delay, now-st.next)
	}
	return out
}

// JudgeUp reports whether the control URL was answered when it was last fetched. known is false before the first fetch, and
// without a control URL.
func (e *Engine) JudgeUp() (up, known bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	check := e.control
	return check.lastWorked > check.lastFailed, check.lastWorked != never || check.lastFailed != never
}
