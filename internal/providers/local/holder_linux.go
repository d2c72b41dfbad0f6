package local

import (
	"errors"
	"os"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// maxArguments is the maximum number of bytes to read from a process's command line.
const maxArguments = 1 << 20

// stateFileOf returns the value of the process's --state-file flag, or "" if it has none.
func stateFileOf(pid int) (path string, k knowledge) {
	var data []byte
	f, err := os.Open("/proc/" + strconv.Itoa(pid) + "/cmdline")
	if err == nil {
		data, err = readBounded(f, maxArguments)
		_ = f.Close()
	}

	switch {
	case err != nil && errors.Is(unix.Kill(pid, 0), unix.ESRCH):
		return "", gone
	case err != nil:
		return "", unknown
	case len(data) == 0:
		// An empty command line means that the process is exiting: the kernel frees its memory
		// before it releases its locks.
		return "", gone
	}

	for arg := range strings.SplitSeq(string(data), "\x00") {
		if path, ok := strings.CutPrefix(arg, stateFlag); ok {
			return path, seen
		}
	}
	return "", seen
}
