//go:build !windows

package errno

import "syscall"

func posix(code syscall.Errno) syscall.Errno { return code }
