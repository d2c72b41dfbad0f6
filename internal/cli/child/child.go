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
		return Supervise(args, nil, AsChild(streams))
	}
	path, err := exec.LookPath(args[0])
	if err != nil {
		return exit.WithCode(127, err)
	}
	return exit.WithCode(126, fmt.Errorf("%s: %w", args[0], syscall.Exec(path, args, os.Environ()))) //nolint:gosec // the user's own command
}

// Command is a command that has started.
type Command interface {
	// Signal makes sure that the command gets s once. hasReachedGroup says that the sender has also
	// sent it to the process group of this process. It is safe for concurrent use.
	Signal(s os.Signal, hasReachedGroup bool)
	// Wait blocks until the command has ended, and returns its exit code as a shell would.
	Wait() (code int, _ error)
}

// StartFunc starts the program at path. args begin with its name.
type StartFunc func(path string, args []string) (Command, error)

// Supervise is like Run with stay, and also sends the command each signal from orders. On Windows,
// any of them kills it.
func Supervise(args []string, orders <-chan os.Signal, start StartFunc) error {
	path, err := exec.LookPath(args[0])
	if err != nil {
		return exit.WithCode(127, err)
	}

	signals := newRelay(args)
	defer signals.close()

	command, err := start(path, args)
	if exit.IsSilent(err) {
		return err
	} else if err != nil {
		return exit.WithCode(126, fmt.Errorf("%s: %w", args[0], err))
	}

	go signals.passTo(command)
	done := make(chan struct{})
	defer close(done)
	go obey(orders, command, done)

	code, err := command.Wait()
	if err != nil || code == 0 {
		return err
	}
	return exit.Silent(code)
}

// obey sends the signals from orders to the command until done is closed.
func obey(orders <-chan os.Signal, command Command, done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case s := <-orders:
			command.Signal(s, false)
		}
	}
}

// AsChild starts a command as a child of this process, which then knows nothing of its descendants.
func AsChild(streams output.Streams) StartFunc {
	return func(path string, args []string) (Command, error) {
		cmd := exec.Command(path, args[1:]...) //nolint:gosec,noctx // the user's own command, which decides how to end
		cmd.Stdin, cmd.Stdout, cmd.Stderr = streams.In, streams.Out, streams.Notes
		finished, err := startChild(cmd)
		return ownChild{cmd, finished}, err
	}
}

// ownChild is a Command of AsChild.
type ownChild struct {
	cmd      *exec.Cmd
	finished func()
}

func (c ownChild) Wait() (int, error) {
	defer c.finished()
	if err := c.cmd.Wait(); !errors.As(err, new(*exec.ExitError)) {
		return 0, err
	}
	status, _ := c.cmd.ProcessState.Sys().(syscall.WaitStatus)
	return ExitCode(status), nil
}

// ExitCode returns the exit code that a shell would report.
func ExitCode(status syscall.WaitStatus) int {
	if status.Signaled() {
		return exit.BySignal + int(status.Signal())
	}
	return status.ExitStatus()
}
