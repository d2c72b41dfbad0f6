//go:build unix

package standalone

import (
	"os"
	"syscall"
)

// skipDrainsSignal makes the supervisor restart the operator without a drain timeout.
const skipDrainsSignal = syscall.SIGUSR1

func kill(pid int, sig syscall.Signal) error { return syscall.Kill(pid, sig) }

// ownerOf returns the user ID of a file's owner.
func ownerOf(info os.FileInfo) int {
	if stat, ok := info.Sys().(*syscall.Stat_t); ok {
		return int(stat.Uid)
	}
	return os.Geteuid()
}

// tryFlock locks f until it is closed. Errors: syscall.EWOULDBLOCK.
func tryFlock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }
