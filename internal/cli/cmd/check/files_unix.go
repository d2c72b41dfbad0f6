//go:build unix

package check

import (
	"math"
	"syscall"
)

// maxOpenFiles returns the limit of this process, which Go has raised as far as it may.
func maxOpenFiles() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil || limit.Cur > math.MaxInt32 {
		return math.MaxInt32
	}
	return int(limit.Cur)
}
