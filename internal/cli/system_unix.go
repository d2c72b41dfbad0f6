//go:build unix

package cli

import (
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func replaceStderr(f *os.File) error { return unix.Dup2(int(f.Fd()), unix.Stderr) }

func ownSession() *syscall.SysProcAttr { return &syscall.SysProcAttr{Setsid: true} }
