package cli

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"syscall"

	"github.com/spf13/cobra"
)

// findCommand returns the error that runWith would return for a command that does not exist.
func findCommand(name string) error {
	if _, err := exec.LookPath(name); err != nil {
		return &exitError{127, err}
	}
	return nil
}

// runWith runs a command. It replaces this process, unless that has to stay for a local port or the system cannot replace one.
func runWith(cmd *cobra.Command, args []string, stay bool) error {
	path, err := exec.LookPath(args[0])
	if err != nil {
		return &exitError{127, err}
	}
	if !stay && runtime.GOOS != "windows" {
		return &exitError{126, fmt.Errorf("%s: %w", args[0], syscall.Exec(path, args, os.Environ()))} //nolint:gosec // the user's own command
	}
	child := exec.Command(path, args[1:]...) //nolint:gosec,noctx // the user's own command, which decides how to end
	child.Stdin, child.Stdout, child.Stderr = cmd.InOrStdin(), cmd.OutOrStdout(), cmd.ErrOrStderr()
	signals := make(chan os.Signal, 8)
	for _, s := range commandSignals() {
		// A signal that is ignored, as under nohup, stays ignored for the command only if this process does not handle it.
		if !signal.Ignored(s) {
			signal.Notify(signals, s)
		}
	}
	finished, err := startChild(child)
	if err != nil {
		return &exitError{126, fmt.Errorf("%s: %w", args[0], err)}
	}
	defer finished()
	go func() {
		for s := range signals {
			if !sentByTerminal(s) {
				_ = child.Process.Signal(s)
			}
		}
	}()
	var exit *exec.ExitError
	if err = child.Wait(); !errors.As(err, &exit) {
		return err
	}
	if status, ok := exit.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return &exitError{code: 128 + int(status.Signal())}
	}
	return &exitError{code: exit.ExitCode()}
}
