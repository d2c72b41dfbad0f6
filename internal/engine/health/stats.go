package health

import "time"

// WorkerPoolStats describes the load of a worker pool. The fast pool probes working proxies, and
// the slow pool has failing proxies and long probes.
type WorkerPoolStats struct {
	Name string
	// InFlight is the number of running probes.
	InFlight int
	// Limit is the maximum number of running probes.
	Limit int
	// Overdue counts the probes that are due but have not begun.
	Overdue int
	// Delay is how late the oldest overdue probe is, or 0.
	Delay time.Duration
}

// WorkerPools returns the load of the fast and the slow pool, in that order. It scans the fleet
// under the engine's lock, which takes less than a millisecond for 10,000 proxies.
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

// JudgeUp reports whether the last fetch of the control URL succeeded. known is false before the
// first fetch, and without a control URL.
func (e *Engine) JudgeUp() (up, known bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	check := e.control
	return check.lastWorked > check.lastFailed, check.lastWorked != never || check.lastFailed != never
}
