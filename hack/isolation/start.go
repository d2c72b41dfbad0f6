//go:build linux

package isolation

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Start re-executes this program with env, as the first process of new namespaces. The kernel kills
// that process, and thus everything in the namespaces, when the calling thread exits. Call Start
// from a goroutine that is locked to its thread, and keep that goroutine alive.
func (r *Sandbox) Start(env []string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}

	cmd := exec.Command(self, os.Args[1:]...)
	cmd.Env = env
	cmd.Stdin, cmd.Stdout, cmd.Stderr = os.Stdin, os.Stdout, os.Stderr
	cmd.ExtraFiles = []*os.File{r.lock}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC,
		Pdeathsig:  syscall.SIGKILL,
	}
	return cmd, cmd.Start()
}

// EndWithGoRun asks the kernel for a SIGTERM when the parent exits, if the parent is `go run`. That
// command forwards no signals, so killing it would leave this program running. With other parents,
// the kernel could send the signal when only one of their threads exits.
func EndWithGoRun() error {
	name, _ := os.ReadFile(fmt.Sprintf("/proc/%d/comm", os.Getppid()))
	if strings.TrimSpace(string(name)) != "go" {
		return nil
	}
	return unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGTERM), 0, 0, 0)
}

// ExitCode converts the error of a finished command to the status that a shell would report: the exit
// code, or 128 plus the number of the signal. Any error other than an exec.ExitError is returned.
func ExitCode(err error) (int, error) {
	var exit *exec.ExitError
	if !errors.As(err, &exit) {
		return 0, err
	}
	if status, ok := exit.Sys().(syscall.WaitStatus); ok {
		return statusCode(status), nil
	}
	return exit.ExitCode(), nil
}

func statusCode(status syscall.WaitStatus) int {
	if status.Signaled() {
		return 128 + int(status.Signal())
	}
	return status.ExitStatus()
}
