//go:build unix

package openfiles

import (
	"math"
	"syscall"
)

// Limit returns the limit of this process, which Go has raised as far as it may.
func Limit() int {
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) != nil || limit.Cur > math.MaxInt32 {
		return math.MaxInt32
	}
	return int(limit.Cur)
}
