package lease

import (
	"cmp"
	"time"
)

// entryTimes converts the times of one stored entry to the ledger's clock. The entry may have been
// written by a clock that was ahead, so no start may lie after now, and no end may be further from
// now than the length of what it ends.
type entryTimes struct {
	now time.Time
	// corrected says that at least one time was too late and has been moved.
	corrected bool
}

// past converts a time that had already passed when the entry was written.
func (t *entryTimes) past(ms int64) time.Time { return t.end(ms, 0) }

// end converts a time that was at most length away when the entry was written. The result has the
// monotonic reading of now, so a later correction of the clock does not move it.
func (t *entryTimes) end(ms int64, length time.Duration) time.Time {
	if ms == 0 {
		return time.Time{}
	}

	left := timeOf(ms).Sub(t.now)
	if left > length {
		left = length
		t.corrected = true
	}
	return t.now.Add(left)
}

// The methods below return the longest time that an entry can have left. Releases up to 0.9.0 stored
// no length, so for their entries it is derived from the other fields or from the options.

func (v *storedCooldown) longest() time.Duration {
	return durationOf(cmp.Or(v.Length, v.Until-v.Since))
}

func (v *storedSession) longest(o *Options) time.Duration {
	switch {
	case v.Length != 0:
		return durationOf(v.Length)
	case v.LostUntil == v.Forget: // it is remembered until its lost lease would have expired
		return max(o.CooldownWindow, o.MaxLifetime)
	}
	return o.CooldownWindow
}

// A hold waits for forgotten leases to expire, and no lease lives longer than MaxLifetime.
func (v *storedHold) longest(o *Options) time.Duration {
	return cmp.Or(durationOf(v.Length), o.StartupHold, o.MaxLifetime)
}
