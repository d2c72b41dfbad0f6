package catch

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

// These are offsets in struct seccomp_data.
const offsetOfCall, offsetOfArchitecture = 0, 4

// restartBeforeReceive is SECCOMP_FILTER_FLAG_RESTART_BEFORE_RECV, which package unix lacks.
const restartBeforeReceive = 1 << 6

// againstSignals has the flags that keep a signal from failing a stopped call, for the newest kernels
// first. Linux 5.19 protects a call once it has been received, and Linux 7.4 also before that.
var againstSignals = []uintptr{
	unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV | restartBeforeReceive,
	unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV,
	0,
}

// install gives one thread the filter, and answers its notifications.
func (c *Catcher) install(ctx context.Context) error {
	c.tryCalls()

	installed := make(chan error)
	go func() {
		// The thread is never unlocked, so it ends with this goroutine, and runs no other.
		runtime.LockOSThread()
		l, err := filterThisThread()
		if installed <- err; err != nil {
			return
		}

		go c.supervise(l)
		for { // The thread outlasts the command, which may have asked for a signal at its parent's end.
			select {
			case <-ctx.Done():
				return
			case start := <-c.onFilteredThread:
				start()
			}
		}
	}()
	return <-installed
}

// tryCalls makes the unusual system calls of the Catcher, with arguments that change nothing.
func (c *Catcher) tryCalls() {
	numbers := []uintptr{unix.SYS_PROCESS_VM_READV, unix.SYS_GETXATTR}
	if !c.isRestricted {
		numbers = append(numbers,
			unix.SYS_PIDFD_OPEN, unix.SYS_PIDFD_GETFD, unix.SYS_SCHED_GETATTR, unix.SYS_SCHED_SETATTR,
			unix.SYS_SETRESUID, unix.SYS_SETRESGID)
	}

	const invalid = ^uintptr(0)
	for _, number := range numbers {
		_, _, _ = unix.RawSyscall6(number, invalid, invalid, invalid, invalid, invalid, invalid)
	}
}

func filterThisThread() (listener, error) {
	architecture, known := map[string]uint32{"amd64": unix.AUDIT_ARCH_X86_64, "arm64": unix.AUDIT_ARCH_AARCH64}[runtime.GOARCH]
	if !known {
		return 0, errors.New("that works only on amd64 and arm64")
	}

	const (
		load, jumpIfEqual = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
		result            = unix.BPF_RET | unix.BPF_K
	)
	filter := []unix.SockFilter{
		{Code: load, K: offsetOfArchitecture},
		{Code: jumpIfEqual, K: architecture, Jf: 5}, // A 32-bit program has other numbers for its calls.
		{Code: load, K: offsetOfCall},
		{Code: jumpIfEqual, K: unix.SYS_CONNECT, Jf: 1},
		{Code: result, K: unix.SECCOMP_RET_USER_NOTIF},
		// io_uring connects without a system call. Docker denies it too, so programs can do without it.
		{Code: jumpIfEqual, K: unix.SYS_IO_URING_SETUP, Jf: 1},
		{Code: result, K: unix.SECCOMP_RET_ERRNO | uint32(unix.ENOSYS)},
		{Code: result, K: unix.SECCOMP_RET_ALLOW},
	}

	var l listener
	var err error
	for _, signals := range againstSignals {
		// Without SPEC_ALLOW, older kernels slow the command down with a mitigation for sandboxes.
		l, err = addFilter(filter, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER|unix.SECCOMP_FILTER_FLAG_SPEC_ALLOW|signals)
		if !errors.Is(err, unix.EINVAL) {
			break
		}
	}

	switch {
	case errors.Is(err, unix.EBUSY):
		return 0, errors.New("another program already supervises this process's system calls")
	case err != nil:
		return 0, fmt.Errorf("the system refuses a seccomp filter: %w", err)
	case !l.canReplace():
		return 0, errors.Join(errors.New("that needs Linux 5.9 or later"), l.close())
	}
	l.wakeOnCallersCPU()
	return l, nil
}

// addFilter gives up new privileges only if it must, so that sudo works for a privileged user.
func addFilter(filter []unix.SockFilter, flags uintptr) (listener, error) {
	program := &unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]} //nolint:gosec // a few instructions
	add := func() (uintptr, unix.Errno) {
		fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags,
			uintptr(unsafe.Pointer(program))) //nolint:gosec // package unix has no wrapper
		return fd, errno
	}

	fd, errno := add()
	if errno == unix.EACCES && unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == nil {
		fd, errno = add()
	}
	if errno != 0 {
		return 0, errno
	}
	return listener(fd), nil
}
