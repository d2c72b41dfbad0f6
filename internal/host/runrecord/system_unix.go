//go:build unix

package runrecord

import (
	"errors"
	"io/fs"
	"os"
	"syscall"
)

// lock locks f until it is closed. Unlike a POSIX lock, this one survives when the process lists
// the records, and so closes another descriptor of the file.
func lock(f *os.File) error { return syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) }

// isLocked reports whether a run has locked f. Its own lock is shared, so that readers do not take
// each other for a run, and ends when f is closed.
func isLocked(f *os.File) (bool, error) {
	err := syscall.Flock(int(f.Fd()), syscall.LOCK_SH|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return true, nil
	}
	return false, err
}

// isPrivate reports whether a file is this user's, and has none of the forbidden permissions.
func isPrivate(info fs.FileInfo, forbidden fs.FileMode) bool {
	stat, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(stat.Uid) == os.Geteuid() && info.Mode()&forbidden == 0
}
