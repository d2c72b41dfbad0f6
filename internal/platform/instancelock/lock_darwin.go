package instancelock

import (
	"fmt"
	"io/fs"
	"strconv"

	"golang.org/x/sys/unix"
)

// takeCmd is the fcntl command with which TryTake locks a state file. On Darwin it takes an
// ordinary POSIX lock, and the package documentation says what that requires of the caller.
const takeCmd = unix.F_SETLK

// StartTime returns when the process started, in microseconds since the epoch, which distinguishes
// processes that reuse a pid. Treat it as an opaque string to compare for equality. A pid without a
// process gives an error that matches [io/fs.ErrNotExist].
func StartTime(pid int) (string, error) {
	info, err := unix.SysctlKinfoProc("kern.proc.pid", pid)
	if err != nil || int(info.Proc.P_pid) != pid {
		return "", fmt.Errorf("start time of process %d: %w", pid, fs.ErrNotExist)
	}
	start := info.Proc.P_starttime
	return strconv.FormatInt(start.Sec*1_000_000+int64(start.Usec), 10), nil
}
