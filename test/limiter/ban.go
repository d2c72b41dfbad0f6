package limiter

import (
	"math"
	"time"
)

// Forever is the period of a ban that never ends.
const Forever time.Duration = math.MaxInt64

// Ban blocks a key while it has had a given number of strikes within a period. The site decides
// what a strike is.
type Ban struct {
	strikes int
	period  time.Duration
	// latest has the times of each key's last strikes, up to the number that bans it.
	latest map[string][]time.Time
}

// NewBan returns a ban that takes effect at that many strikes. With 0, every key is banned.
func NewBan(strikes int, period time.Duration) *Ban {
	return &Ban{strikes: strikes, period: period, latest: map[string][]time.Time{}}
}

// Strike records a strike against a key, even while the key is banned.
func (b *Ban) Strike(key string, now time.Time) {
	b.latest[key] = append(b.latest[key], now)
	if len(b.latest[key]) > b.strikes {
		b.latest[key] = b.latest[key][1:]
	}
}

// Left returns for how long the key stays banned without further strikes, or 0 if it is not banned.
func (b *Ban) Left(key string, now time.Time) time.Duration {
	switch times := b.latest[key]; {
	case b.strikes == 0:
		return b.period
	case len(times) < b.strikes:
		return 0
	default:
		return max(0, b.period-now.Sub(times[0]))
	}
}
