package timing

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// sockets tells in one system call on which of many sockets something has happened. Asking each
// socket instead takes 7% of a core for 5,000 waiting requests. The zero value watches no socket.
// It is not safe for concurrent use.
type sockets struct {
	// epoll is open unless byDescriptor is nil.
	epoll        int
	byDescriptor map[int32]*waiter
}

// watch makes collect see the socket of w, and reports whether that has worked. What has happened
// on the socket before counts too.
func (s *sockets) watch(w *waiter, socket syscall.RawConn) bool {
	if s.byDescriptor == nil {
		epoll, err := unix.EpollCreate1(unix.EPOLL_CLOEXEC)
		if err != nil {
			return false
		}
		s.epoll, s.byDescriptor = epoll, map[int32]*waiter{}
	}

	watched := false
	_ = socket.Control(func(fd uintptr) { // it fails for a closed socket, which is not watched then
		event := unix.EpollEvent{Events: unix.EPOLLIN | unix.EPOLLRDHUP | unix.EPOLLET, Fd: int32(fd)} //nolint:gosec // a descriptor fits
		if watched = unix.EpollCtl(s.epoll, unix.EPOLL_CTL_ADD, int(event.Fd), &event) == nil; watched {
			w.descriptor = event.Fd
			s.byDescriptor[event.Fd] = w
		}
	})
	return watched
}

// forget undoes watch.
func (s *sockets) forget(w *waiter) {
	// The descriptor of a closed socket can have been reused for the socket of another waiter.
	if s.byDescriptor[w.descriptor] == w {
		delete(s.byDescriptor, w.descriptor)
		_ = unix.EpollCtl(s.epoll, unix.EPOLL_CTL_DEL, int(w.descriptor), nil) // closing a socket has done this already
	}
}

// collect marks the waiters whose sockets have received data or were closed by their peers since the
// last call. It does not block.
func (s *sockets) collect() {
	var events [128]unix.EpollEvent
	for n := len(events); n == len(events) && len(s.byDescriptor) > 0; {
		n, _ = unix.EpollWait(s.epoll, events[:], 0)
		for _, event := range events[:max(n, 0)] {
			if w := s.byDescriptor[event.Fd]; w != nil {
				w.isQuiet = false
			}
		}
	}
}

func (s *sockets) close() {
	if s.byDescriptor != nil {
		_ = unix.Close(s.epoll)
	}
	*s = sockets{}
}
