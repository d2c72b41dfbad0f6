package breadth

import "time"

// endLifetime is for how long a stated end is believed without a test. It may be false, or may have
// been meant for only one URL.
const endLifetime = 5 * time.Minute

// statedEnd is a wait that a host has asked of one exit.
type statedEnd struct {
	// told is when the host has asked.
	told time.Time
	end  time.Time
}

// KeepEnd notes that the host has told the exit with that ID to wait until end. It is for the
// requests without the effort Full, whose rejections package blocks never sees. A host has few of
// those, which bounds the ends. Its first page drops them all.
func (h *Host) KeepEnd(exit string, end, now time.Time) {
	if h.ends == nil {
		h.ends = map[string]statedEnd{}
	}
	h.ends[exit] = statedEnd{told: now, end: end}
}

// StatedEnd returns the end that KeepEnd has noted for an exit, if it still holds.
func (h *Host) StatedEnd(exit string, now time.Time) (_ time.Time, holds bool) {
	stated := h.ends[exit]
	return stated.end, stated.end.After(now) && now.Sub(stated.told) < endLifetime
}

// HasStatedEnds reports whether KeepEnd has been called since the host's last page. h can be nil.
func (h *Host) HasStatedEnds() bool { return h != nil && len(h.ends) > 0 }
