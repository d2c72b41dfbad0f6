// Package memorylimit finds out how much memory the process may use.
package memorylimit

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
)

// Limits holds the memory limits of the process in bytes. A limit that is not set is 0.
type Limits struct {
	// Go is the Go runtime's limit, as set by GOMEMLIMIT.
	Go int
	// Cgroup is the lowest limit of the process's cgroup and of its parents.
	Cgroup int
}

// Read returns the present limits of this process.
func Read() Limits {
	return Limits{Go: limitOf(debug.SetMemoryLimit(-1)), Cgroup: cgroupLimit(os.DirFS("/"))}
}

// Lowest returns the lower of the limits that are set, or 0 if neither is set.
func (l Limits) Lowest() int { return lower(l.Go, l.Cgroup) }

func lower(a, b int) int {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}

// limitOf converts a limit to an int. It returns 0 for the huge numbers with which Go and cgroup v1
// say that there is no limit.
func limitOf(bytes int64) int {
	if bytes <= 0 || bytes > math.MaxInt/2 {
		return 0
	}
	return int(bytes)
}

// cgroupLimit returns the lowest memory limit of the process's cgroups and their parents. It
// returns 0 on a system without cgroups.
func cgroupLimit(root fs.FS) (limit int) {
	memberships, _ := fs.ReadFile(root, "proc/self/cgroup")
	for line := range strings.Lines(string(memberships)) {
		switch fields := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(fields) < 3:
		case fields[1] == "":
			limit = lower(limit, lowestAbove(root, "sys/fs/cgroup", fields[2], "memory.max"))
		case slices.Contains(strings.Split(fields[1], ","), "memory"):
			limit = lower(limit, lowestAbove(root, "sys/fs/cgroup/memory", fields[2], "memory.limit_in_bytes"))
		}
	}
	return limit
}

// lowestAbove returns the lowest limit that file sets in a cgroup or in any of its parents. A
// container may see only its own cgroup, at the top of mount.
func lowestAbove(root fs.FS, mount, cgroup, file string) (limit int) {
	for dir := path.Clean("/" + cgroup); ; dir = path.Dir(dir) {
		text, _ := fs.ReadFile(root, path.Join(mount, dir, file))
		bytes, _ := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64) // a missing file and "max" give 0
		limit = lower(limit, limitOf(bytes))
		if dir == "/" {
			return limit
		}
	}
}
