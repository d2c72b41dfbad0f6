package wire

import (
	"syscall"
	"unsafe"

	"golang.org/x/sys/windows"
)

// rawIO is false because Go's sockets on Windows are overlapped, and cannot be read without
// blocking. Reads and writes go through package net instead, so an idle connection holds a buffer.
const rawIO = false

func read(uintptr, []byte) (int, syscall.Errno) { return 0, syscall.EWINDOWS }

func write(uintptr, []byte) (int, syscall.Errno) { return 0, syscall.EWINDOWS }

func splice(_, _ *Conn, _ int64, _ Meter) (n int, ok bool, err error) { return 0, false, nil }

var wsaPoll = windows.NewLazySystemDLL("ws2_32.dll").NewProc("WSAPoll")

// These are events of WSAPoll.
const (
	pollErr    = 0x1
	pollHup    = 0x2
	pollNval   = 0x4
	pollRdNorm = 0x100
)

// poll returns the events of a socket without blocking.
func poll(fd uintptr) int16 {
	query := struct {
		fd              uintptr
		events, revents int16
	}{fd: fd, events: pollRdNorm}
	if n, _, _ := wsaPoll.Call(uintptr(unsafe.Pointer(&query)), 1, 0); int32(n) < 0 { //nolint:gosec // the call takes a pointer and returns an int
		return pollErr
	}
	return query.revents
}

func peek(fd uintptr) syscall.Errno {
	if poll(fd) == 0 {
		return syscall.EAGAIN
	}
	return 0
}

// unread always returns nil on Windows, where it could not peek at the data without blocking.
func unread(uintptr, []byte) []byte { return nil }

func hungUp(fd uintptr) bool { return poll(fd)&(pollErr|pollHup|pollNval) != 0 }
