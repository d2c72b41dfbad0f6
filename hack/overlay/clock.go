package overlay

import (
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

const clockVariable = "OVERLAY_CLOCK_AHEAD"

const clockSource = `package time

import "syscall"

var secondsAhead = func() int64 {
	text, _ := syscall.Getenv("` + clockVariable + `")
	seconds, _ := atoi(text)
	return int64(seconds)
}()
`

// ShiftedClock returns the changes to package time with which ClockEnv sets a program's wall clock
// ahead. Go reads the clock without the C library, so libfaketime has no effect. Every package that
// imports time is compiled again.
func ShiftedClock(goroot string) (Sources, error) {
	const now = "func Now() Time {\n\tsec, nsec, mono := runtimeNow()\n"
	dir := filepath.Join(goroot, "src", "time")
	source, err := os.ReadFile(filepath.Join(dir, "time.go"))
	if err != nil {
		return nil, err
	}
	if !strings.Contains(string(source), now) {
		return nil, errors.New("time.Now has changed in this toolchain, so its clock cannot be shifted")
	}

	return Sources{
		filepath.Join(dir, "time.go"):  strings.Replace(string(source), now, now+"\tsec += secondsAhead\n", 1),
		filepath.Join(dir, "ahead.go"): clockSource,
	}, nil
}

// ClockEnv returns the environment variable that sets the clock of a program with ShiftedClock ahead.
func ClockEnv(ahead time.Duration) string {
	return clockVariable + "=" + strconv.Itoa(int(ahead.Seconds()))
}
