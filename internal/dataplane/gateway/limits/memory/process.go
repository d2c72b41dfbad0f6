package memory

import (
	"math"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// Process holds the memory limits of a process in bytes. A limit that is not set is 0.
type Process struct {
	// Go is the Go runtime's limit, as set by GOMEMLIMIT.
	Go int
	// Cgroup is the lowest limit of the process's cgroup and of its parents.
	Cgroup int
}

// ReadProcess returns the present limits of this process.
func ReadProcess() (p Process) {
	if limit := debug.SetMemoryLimit(-1); limit < math.MaxInt {
		p.Go = int(limit)
	}
	// An error means that there is no limit, or no cgroup that the process can read.
	if limit, err := memlimit.FromCgroup(); err == nil && limit < math.MaxInt {
		p.Cgroup = int(limit)
	}
	return p
}

// Lowest returns the lower of the limits that are set, or 0 if neither is set.
func (p Process) Lowest() int {
	if p.Go == 0 || p.Cgroup == 0 {
		return max(p.Go, p.Cgroup)
	}
	return min(p.Go, p.Cgroup)
}
