package memory

import (
	"cmp"
)

// defaultOptional is the number of bytes for optional data in a process without a memory limit.
const defaultOptional = 64 << 20

// Limits are the sizes of a Budget in bytes. The zero value is for a process without a memory limit.
type Limits struct {
	// Total bounds all uses of the Budget together.
	Total int
	// Optional bounds the optional data, which is a part of Total.
	Optional int
}

// LimitsOf gives the Budget half of the memory of a process. The rest is for garbage, for the view
// of the fleet, and for connections that are not inspected or that wait for reuse. Only GOMEMLIMIT
// raises the room for optional data above its default, because the process may share a large cgroup
// with its crawler.
func LimitsOf(process Process) Limits {
	limit := process.Lowest()
	if process.Go == 0 {
		return Limits{Total: limit / 2, Optional: min(cmp.Or(limit/8, defaultOptional), defaultOptional)}
	}
	return Limits{Total: limit / 2, Optional: limit / 8}
}

// BoundCache returns how many of the requested size bytes the response cache may have. That cache
// is outside the Budget, and gets at most an eighth of the memory of the process.
func (l Limits) BoundCache(size int) int { return min(size, cmp.Or(l.Total, unlimited)/4) }
