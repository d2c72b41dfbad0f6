package wire

import (
	"io"
	"os"
	"sync"
	"syscall"
	"unsafe"

	"golang.org/x/sys/unix"
)

// All descriptors in this file are non-blocking, so the system calls are raw and bypass Go's scheduler.
// Otherwise the scheduler hands the processor to another thread during a write that takes more than 20
// µs, and that hand-over costs more than the write. A single ordinary system call per request also keeps
// the runtime's monitor thread awake, which then takes a twelfth of the CPU time.

func transfer(call, fd uintptr, p []byte, flags uintptr) (int, syscall.Errno) {
	for {
		n, _, errno := unix.RawSyscall6(call, fd, uintptr(unsafe.Pointer(unsafe.SliceData(p))), uintptr(len(p)), flags, 0, 0) //nolint:gosec // a system call
		if errno == 0 {
			return int(n), 0
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

func read(fd uintptr, p []byte) (int, syscall.Errno) { return transfer(unix.SYS_RECVFROM, fd, p, 0) }

func write(fd uintptr, p []byte) (int, syscall.Errno) {
	return transfer(unix.SYS_SENDTO, fd, p, unix.MSG_NOSIGNAL)
}

func peek(fd uintptr) syscall.Errno {
	var b [1]byte
	_, errno := transfer(unix.SYS_RECVFROM, fd, b[:], unix.MSG_PEEK)
	return errno
}

// unread copies the first bytes that are waiting on the socket fd into p and returns them, without
// consuming them.
func unread(fd uintptr, p []byte) []byte {
	n, _ := transfer(unix.SYS_RECVFROM, fd, p, unix.MSG_PEEK)
	return p[:n]
}

// hungUp reports whether the peer has closed the connection, even if there is still unread data.
func hungUp(fd uintptr) bool {
	poll := unix.PollFd{Fd: int32(fd), Events: unix.POLLRDHUP} //nolint:gosec // a descriptor fits
	var noWait unix.Timespec
	n, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&poll)), 1, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0) //nolint:gosec // a system call
	return errno == 0 && n > 0
}

// These constants limit the pipes for splicing. A transfer borrows a pipe only while the pipe holds
// data, whereas io.Copy takes a pipe before it waits, which costs an idle tunnel four descriptors.
// Linux gives an unprivileged user 64 MiB of pipes, so their number is bounded, and further
// transfers are copied instead of spliced.
const (
	pipeSize = 1 << 20
	maxPipes = 32
)

type pipe struct{ r, w int }

var pipes struct {
	sync.Mutex
	free []pipe
	open int
}

func borrowPipe() (pipe, bool) {
	pipes.Lock()
	defer pipes.Unlock()

	if n := len(pipes.free) - 1; n >= 0 {
		p := pipes.free[n]
		pipes.free = pipes.free[:n]
		return p, true
	}

	var fds [2]int
	if pipes.open == maxPipes || unix.Pipe2(fds[:], unix.O_CLOEXEC|unix.O_NONBLOCK) != nil {
		return pipe{}, false
	}

	_, _ = unix.FcntlInt(uintptr(fds[0]), unix.F_SETPIPE_SZ, pipeSize)
	pipes.open++
	return pipe{fds[0], fds[1]}, true
}

// giveBack returns an empty pipe to the pool, and closes a pipe that still holds a connection's
// data.
func (p pipe) giveBack(empty bool) {
	pipes.Lock()
	defer pipes.Unlock()
	if empty {
		pipes.free = append(pipes.free, p)
		return
	}
	_, _ = unix.Close(p.r), unix.Close(p.w)
	pipes.open--
}

func spliceFD[In, Out int | uintptr](in In, out Out, n int) (int, syscall.Errno) {
	for {
		moved, _, errno := unix.RawSyscall6(unix.SYS_SPLICE, uintptr(in), 0,
			uintptr(out), 0, uintptr(n), unix.SPLICE_F_MOVE|unix.SPLICE_F_NONBLOCK)
		if errno == 0 {
			return int(moved), 0
		}
		if errno != syscall.EINTR {
			return 0, errno
		}
	}
}

// splice waits for data and moves up to limit bytes through a pipe. ok is false if no pipe is available.
func splice(dst, src *Conn, limit int64, m Meter) (n int, ok bool, err error) {
	var p pipe
	var errno syscall.Errno
	err = src.raw.Read(func(fd uintptr) bool {
		if p, ok = borrowPipe(); !ok {
			return true
		}
		if n, errno = spliceFD(fd, p.w, int(min(limit, pipeSize))); n == 0 {
			p.giveBack(true)
		}
		return errno != syscall.EAGAIN
	})

	switch {
	case err != nil:
		return 0, true, err
	case !ok:
		return 0, false, nil
	case errno != 0:
		return 0, true, os.NewSyscallError("splice", errno)
	case n == 0:
		return 0, true, io.EOF
	}

	src.received.Add(int64(n))
	m.Moved(n)
	left := n
	err = dst.raw.Write(func(fd uintptr) bool {
		for errno = 0; left > 0 && errno == 0; {
			var moved int
			moved, errno = spliceFD(p.r, fd, left)
			dst.sent.Add(int64(moved))
			left -= moved
			if moved > 0 && left > 0 {
				m.Moved(0)
			}
		}
		return errno != syscall.EAGAIN
	})

	p.giveBack(left == 0)
	if err == nil && errno != 0 {
		err = os.NewSyscallError("splice", errno)
	}
	if err != nil {
		return n - left, true, &WriteError{err}
	}
	return n, true, nil
}
