package guest

import (
	"os/exec"
	"syscall"
)

// killWithParent makes the kernel kill the command when the calling thread exits.
func killWithParent(cmd *exec.Cmd) {
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
}
