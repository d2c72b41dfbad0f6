//go:build unix

package child

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// ReplaceStderr makes f the standard error of this process.
func ReplaceStderr(f *os.File) error { return unix.Dup2(int(f.Fd()), unix.Stderr) }

// OwnSession returns the attributes of a process that outlives its terminal.
func OwnSession() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
