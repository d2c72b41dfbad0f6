package limiter

import "time"

// WithBlock returns a limiter that blocks a key for that long once the key has exceeded l. Requests
// during the block do not prolong it.
func WithBlock(l Limiter, block time.Duration) Limiter {
	ends := map[string]time.Time{}
	blocking := l
	blocking.Period = max(l.Period, block)
	blocking.Take = func(key string, busy int, now time.Time) time.Duration {
		if now.Before(ends[key]) {
			return ends[key].Sub(now)
		}
		left := l.Take(key, busy, now)
		if left == 0 {
			return 0
		}

		left = max(left, block)
		ends[key] = now.Add(left)
		return left
	}
	return blocking
}

// WithGrowingBlock is like WithBlock, but each rejection of a key starts its block again, and makes
// it one step longer, up to longest.
func WithGrowingBlock(l Limiter, step, longest time.Duration) Limiter {
	ends, lengths := map[string]time.Time{}, map[string]time.Duration{}
	blocking := l
	blocking.Period = max(l.Period, longest)
	blocking.Take = func(key string, busy int, now time.Time) time.Duration {
		var left time.Duration
		if !now.Before(ends[key]) {
			if left = l.Take(key, busy, now); left == 0 {
				return 0
			}
		}

		lengths[key] = min(lengths[key]+step, longest)
		left = max(left, lengths[key])
		ends[key] = now.Add(left)
		return left
	}
	return blocking
}
