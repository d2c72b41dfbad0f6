package local

import (
	"strings"

	"golang.org/x/sys/unix"
)

// stateFileOf returns the value of the process's --state-file flag, or "" if it has none. The
// kern.procargs2 sysctl returns the argument count, the program's path, padding, the arguments and
// the environment, with each string terminated by a zero byte.
func stateFileOf(pid int) (path string, k knowledge) {
	data, err := unix.SysctlRaw("kern.procargs2", pid)
	if err != nil {
		if unix.Kill(pid, 0) == unix.ESRCH {
			return "", gone
		}
		return "", unknown
	}

	for arg := range strings.SplitSeq(string(data), "\x00") {
		if path, ok := strings.CutPrefix(arg, stateFlag); ok {
			return path, seen
		}
	}
	return "", seen
}
