//go:build unix && !linux

package wire

import (
	"errors"
	"syscall"
)

func retry(call func() (int, error)) (int, syscall.Errno) {
	for {
		n, err := call()
		var errno syscall.Errno
		if !errors.As(err, &errno) {
			return n, 0
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

func read(fd uintptr, p []byte) (int, syscall.Errno) {
	return retry(func() (int, error) { return syscall.Read(int(fd), p) })
}

func write(fd uintptr, p []byte) (int, syscall.Errno) {
	return retry(func() (int, error) { return syscall.Write(int(fd), p) })
}

func peek(fd uintptr) syscall.Errno {
	_, errno := retry(func() (int, error) {
		n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
		return n, err
	})
	return errno
}

func unread(fd uintptr, p []byte) []byte {
	n, _, _ := syscall.Recvfrom(int(fd), p, syscall.MSG_PEEK)
	return p[:max(n, 0)]
}

func hungUp(fd uintptr) bool {
	n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK)
	return n == 0 && err == nil || errors.Is(err, syscall.ECONNRESET)
}

func splice(_, _ *Conn, _ int64, _ Meter) (n int, ok bool, err error) { return 0, false, nil }
