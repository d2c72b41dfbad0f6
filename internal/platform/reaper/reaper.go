//go:build unix

// Package reaper collects orphans for the first process of a container.
package reaper

import (
	"errors"
	"syscall"
)

// Until reaps every child until pid has ended, and returns its exit code as a shell would. It also
// takes the exit statuses of this process's own children, so there must be no others.
func Until(pid int) (code int, err error) {
	for {
		var status syscall.WaitStatus
		ended, err := syscall.Wait4(-1, &status, 0, nil)
		switch {
		case err != nil && !errors.Is(err, syscall.EINTR):
			return 0, err
		case ended == pid && status.Signaled():
			return 128 + int(status.Signal()), nil
		case ended == pid:
			return status.ExitStatus(), nil
		}
	}
}
