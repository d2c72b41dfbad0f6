package catch

import (
	"errors"
	"unsafe"

	"golang.org/x/sys/unix"
)

// listener is the descriptor on which the filter's notifications arrive.
type listener uintptr

// call is a stopped connect, as struct seccomp_notif.
type call struct {
	id uint64
	// thread is the caller's thread ID.
	thread int32
	_      [20]byte
	// socket, address and addressLength are the arguments.
	socket, address, addressLength uint64
	_                              [3]uint64
}

// result is struct seccomp_notif_resp.
type result struct {
	id uint64
	_  int64
	// errno is negative.
	errno int32
	flags uint32
}

// replacement is struct seccomp_notif_addfd.
type replacement struct {
	id                                 uint64
	flags, source, target, targetFlags uint32
}

// ioctl repeats a request that a signal has interrupted.
func ioctl[T any](l listener, request uintptr, argument *T) error {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(l), request, uintptr(unsafe.Pointer(argument))) //nolint:gosec // package unix has no wrapper
		if errno == 0 {
			return nil
		} else if errno != unix.EINTR {
			return errno
		}
	}
}

// receive blocks until there is a call. It returns false once no process has the filter.
func (l listener) receive() (call, bool) {
	for {
		var c call
		err := ioctl(l, unix.SECCOMP_IOCTL_NOTIF_RECV, &c)
		// ENOENT also means that a signal has interrupted the call.
		if !errors.Is(err, unix.ENOENT) || l.isUnused() {
			return c, err == nil
		}
	}
}

func (l listener) isUnused() bool {
	state := []unix.PollFd{{Fd: int32(l)}} //nolint:gosec // a descriptor has 32 bits
	_, err := unix.Poll(state, 0)
	return err == nil && state[0].Revents&unix.POLLHUP != 0
}

// isWaiting reports whether the caller still waits, so that its thread ID has not been reused.
func (l listener) isWaiting(c call) bool {
	return ioctl(l, unix.SECCOMP_IOCTL_NOTIF_ID_VALID, &c.id) == nil
}

// resume lets the kernel run the call as it is. Like finish, it fails only if the caller has gone.
func (l listener) resume(c call) {
	_ = ioctl(l, unix.SECCOMP_IOCTL_NOTIF_SEND, &result{id: c.id, flags: unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE})
}

// finish makes the call return errno, which is 0 for success.
func (l listener) finish(c call, errno unix.Errno) {
	_ = ioctl(l, unix.SECCOMP_IOCTL_NOTIF_SEND, &result{id: c.id, errno: -int32(errno)}) //nolint:gosec // an errno is small
}

// replace puts socket in place of the caller's. flags are those of the caller's descriptor.
func (l listener) replace(c call, socket, flags int) error {
	return ioctl(l, unix.SECCOMP_IOCTL_NOTIF_ADDFD, &replacement{
		id: c.id, flags: unix.SECCOMP_ADDFD_FLAG_SETFD,
		source: uint32(socket), target: uint32(c.socket), targetFlags: uint32(flags & unix.O_CLOEXEC), //nolint:gosec // all have 32 bits
	})
}

// canReplace reports whether the kernel knows replace, and so also resume, which is older.
func (l listener) canReplace() bool {
	return errors.Is(l.replace(call{}, int(l), 0), unix.ENOENT)
}

// wakeOnCallersCPU makes the switches between a caller and this process faster, from Linux 6.6 on.
func (l listener) wakeOnCallersCPU() {
	_, _, _ = unix.Syscall(unix.SYS_IOCTL, uintptr(l), unix.SECCOMP_IOCTL_NOTIF_SET_FLAGS, unix.SECCOMP_USER_NOTIF_FD_SYNC_WAKE_UP)
}

func (l listener) close() error { return unix.Close(int(l)) }
