package cli

import (
	"os/exec"
	"runtime"
	"syscall"
)

// prepareChild has the command terminated if this process is killed, because each of its remaining requests would fail. The calling
// goroutine must start the command, and call finished when that has ended.
func prepareChild(child *exec.Cmd) (finished func(), err error) {
	child.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	// Linux sends the signal as soon as the thread that has started the command ends.
	runtime.LockOSThread()
	return runtime.UnlockOSThread, nil
}
