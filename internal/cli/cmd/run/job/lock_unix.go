//go:build unix

package job

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// firstFreeDescriptor is above those that a shell script can redirect, and would thereby close.
const firstFreeDescriptor = 10

// tryLock takes a lock that the command and its children inherit, as with flock(1), because they can
// outlive a killed epx. unlock releases it for them too, so that a daemon does not hold a finished job.
func tryLock(path string) (unlock func(), _ error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close() //nolint:errcheck // It has no content.

	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return nil, ErrRunning
	} else if err != nil {
		return nil, &os.PathError{Op: "flock", Path: path, Err: err}
	}

	inherited, err := unix.FcntlInt(file.Fd(), unix.F_DUPFD, firstFreeDescriptor)
	if err != nil {
		return nil, &os.PathError{Op: "dup", Path: path, Err: err}
	}
	return func() { _, _ = unix.Flock(inherited, unix.LOCK_UN), unix.Close(inherited) }, nil
}
