// Package child starts other processes: the user's command or editor, and epx itself in the background.
package child

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/internal/cli/exit"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/output"
)

// Find returns the error that Run would return for a command that does not exist.
func Find(name string) error {
	if _, err := exec.LookPath(name); err != nil {
		return exit.WithCode(127, err)
	}
	return nil
}

// Run runs a command and waits for it. Without stay, it replaces this process if the system can.
// The command's own exit code is returned as an exit.Silent error, and a failure to start it has
// the code 126 or 127.
func Run(streams output.Streams, args []string, stay bool) error {
	if stay || runtime.GOOS == "windows" {
		return Supervise(streams, args, nil, (*exec.Cmd).Start)
	}
	path, err := exec.LookPath(args[0])
	if err != nil {
		return exit.WithCode(127, err)
	}
	return exit.WithCode(126, fmt.Errorf("%s: %w", args[0], syscall.Exec(path, args, os.Environ()))) //nolint:gosec // the user's own command
}

// Supervise is like Run with stay, and also sends the command each signal from orders. On Windows,
// any of them kills it. start starts the command, and none of the processes that help to watch it.
func Supervise(streams output.Streams, args []string, orders <-chan os.Signal, start func(*exec.Cmd) error) error {
	path, err := exec.LookPath(args[0])
	if err != nil {
		return exit.WithCode(127, err)
	}

	child := exec.Command(path, args[1:]...) //nolint:gosec,noctx // the user's own command, which decides how to end
	child.Stdin, child.Stdout, child.Stderr = streams.In, streams.Out, streams.Notes
	signals := newRelay(args)
	defer signals.close()

	finished, err := startChild(child, start)
	if err != nil {
		return exit.WithCode(126, fmt.Errorf("%s: %w", args[0], err))
	}
	defer finished()

	go signals.passTo(child.Process)
	done := make(chan struct{})
	defer close(done)

	go obey(orders, child.Process, done)
	var ended *exec.ExitError
	if err = child.Wait(); !errors.As(err, &ended) {
		return err
	}
	if status, ok := ended.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return exit.Silent(128 + int(status.Signal()))
	}
	return exit.Silent(ended.ExitCode())
}

// obey sends the signals from orders to the command until done is closed.
func obey(orders <-chan os.Signal, command *os.Process, done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case s := <-orders:
			if runtime.GOOS == "windows" {
				s = os.Kill
			}
			_ = command.Signal(s) // It may just have ended.
		}
	}
}
