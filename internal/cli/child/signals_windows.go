package child

import (
	"os"
	"syscall"
)

// relay only keeps signals from ending this process, because Windows tells every process of a
// console about Ctrl-C and about its closing.
type relay struct{}

func newRelay([]string) relay {
	Notify(make(chan os.Signal, 1), os.Interrupt, syscall.SIGTERM)
	return relay{}
}

func (relay) passTo(Command) {}

func (relay) close() {}

// InForeground is always false, because Windows has no foreground process groups.
func InForeground() bool { return false }

// DieOfInterrupt does nothing, because a process on Windows ends only with an exit code.
func DieOfInterrupt() {}
