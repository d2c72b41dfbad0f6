//go:build linux

package isolation

import (
	"errors"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
)

// Init is the main loop of the namespaces' first process. It re-executes this program with env,
// reaps orphaned processes, forwards termination signals as SIGTERM, and returns the child's exit
// code when the child exits. The caller then exits, which ends every process in the namespaces.
//
// Init needs a separate process because reaping collects the exit status of any child, including
// one that other code is waiting for.
func Init(env []string) (int, error) {
	self, err := os.Executable()
	if err != nil {
		return 0, err
	}

	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT, syscall.SIGHUP)
	cmd := exec.Command(self, os.Args[1:]...)
	cmd.Env = env
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	if err := cmd.Start(); err != nil {
		return 0, err
	}

	go func() {
		for range signals {
			_ = cmd.Process.Signal(syscall.SIGTERM)
		}
	}()

	for {
		var status syscall.WaitStatus
		pid, err := syscall.Wait4(-1, &status, 0, nil)
		if errors.Is(err, syscall.EINTR) {
			continue
		}
		if err != nil {
			return 0, err
		}
		if pid == cmd.Process.Pid {
			return statusCode(status), nil
		}
	}
}
