package standalone

import "syscall"

// childAttributes keep the terminal's Ctrl-C from a child, because the supervisor stops its
// children in order. They also end the child when the supervisor is killed, so that the next start
// finds no port or file in use.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true, Pdeathsig: syscall.SIGKILL}
}
