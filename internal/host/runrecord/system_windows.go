package runrecord

import (
	"errors"
	"io/fs"
	"os"

	"golang.org/x/sys/windows"
)

// lockByte locks a byte beyond the content, because others cannot read what Windows has locked.
func lockByte(f *os.File, flags uint32) error {
	at := &windows.Overlapped{Offset: maxRecordBytes}
	return windows.LockFileEx(windows.Handle(f.Fd()), flags|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, at)
}

// lock locks f until it is closed.
func lock(f *os.File) error { return lockByte(f, windows.LOCKFILE_EXCLUSIVE_LOCK) }

// isLocked reports whether a run has locked f. Its own lock is shared, so that readers do not take
// each other for a run, and ends when f is closed.
func isLocked(f *os.File) (bool, error) {
	err := lockByte(f, 0)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) {
		return true, nil
	}
	return false, err
}

// isPrivate passes, because Windows has no modes. A record inherits the access list of the user's
// profile, which keeps other users out.
func isPrivate(fs.FileInfo, fs.FileMode) bool { return true }
