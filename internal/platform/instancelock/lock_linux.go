package instancelock

import (
	"bytes"
	"fmt"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// takeCmd is the fcntl command with which TryTake locks a state file. It takes an
// open-file-description lock, which survives when another goroutine of the deleting process closes
// its own descriptor of the same file.
const takeCmd = unix.F_OFD_SETLK

// startTimeField is the index of the start time among the fields that follow the command name in
// /proc/<pid>/stat. The start time is field 22, and the first field after the name is field 3.
const startTimeField = 22 - 3

// StartTime returns when the process started, in clock ticks since boot. Treat it as an opaque
// string to compare for equality. Together with the pid it names a process uniquely until the next
// boot. A pid without a process gives an error that matches [io/fs.ErrNotExist]. A zombie still has
// a start time.
func StartTime(pid int) (string, error) {
	stat, err := os.ReadFile("/proc/" + strconv.Itoa(pid) + "/stat")
	if err != nil {
		return "", fmt.Errorf("start time of process %d: %w", pid, err)
	}

	start, err := parseStartTime(stat)
	if err != nil {
		return "", fmt.Errorf("start time of process %d: %w", pid, err)
	}
	return start, nil
}

// parseStartTime extracts the start time from the content of /proc/<pid>/stat. It counts fields
// from the last ')', because a process chooses its own command name, which may contain spaces and
// parentheses.
func parseStartTime(stat []byte) (string, error) {
	_, afterName, found := bytes.CutLast(stat, []byte(")"))
	if !found {
		return "", fmt.Errorf("stat line of %d bytes has no command name", len(stat))
	}

	fields := bytes.Fields(afterName)
	if len(fields) <= startTimeField {
		return "", fmt.Errorf("stat line has %d fields after the command name, want more than %d",
			len(fields), startTimeField)
	}

	start := string(fields[startTimeField])
	if _, err := strconv.ParseUint(start, 10, 64); err != nil {
		return "", fmt.Errorf("start time %q is not a number", start)
	}
	return start, nil
}
