//go:build unix

package child

import (
	"os"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/reaper"
)

// Init is for the first process of a container. It runs this program again with args, passes signals
// on to it, and reaps orphans until it has ended. It returns that exit code as Run does.
func Init(args []string) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}

	signals := make(chan os.Signal, 8)
	NotifyOfCommandSignals(signals)
	again, err := os.StartProcess(self, append([]string{os.Args[0]}, args...), //nolint:gosec // its own command line
		&os.ProcAttr{Files: []*os.File{os.Stdin, os.Stdout, os.Stderr}})
	if err != nil {
		return err
	}

	// A signal to the whole group then arrives twice, but within RepeatWindow.
	go func() {
		for s := range signals {
			_ = again.Signal(s) // It may just have ended.
		}
	}()
	code, err := reaper.Until(again.Pid)
	if err != nil || code == 0 {
		return err
	}
	return exit.Silent(code)
}
