package egressproxy

import (
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// readyPipe tells the parent process, once, whether the proxy has started. A nil readyPipe does
// nothing.
type readyPipe struct{ w io.WriteCloser }

// openReady takes over an inherited descriptor; -1 means that none was given. It accepts only a
// pipe or a socket, and must run before anything else is opened. Otherwise a wrong number could
// refer to a descriptor that this process has opened itself.
func openReady(fd int) (*readyPipe, error) {
	if fd == -1 {
		return nil, nil
	}

	var st unix.Stat_t
	if fd < 3 {
		return nil, fmt.Errorf("--ready-fd %d: must be 3 or more", fd)
	}
	if err := unix.Fstat(fd, &st); err != nil {
		return nil, fmt.Errorf("--ready-fd %d: %w", fd, err)
	}
	if kind := st.Mode & unix.S_IFMT; kind != unix.S_IFIFO && kind != unix.S_IFSOCK {
		return nil, fmt.Errorf("--ready-fd %d: not a pipe or socket", fd)
	}
	unix.CloseOnExec(fd)
	return &readyPipe{w: os.NewFile(uintptr(fd), "ready")}, nil
}

func (p *readyPipe) ready() { p.tell("ready\n") }

func (p *readyPipe) failed(err error) { p.tell("error: " + oneLine(err) + "\n") }

// tell writes the first message and closes the pipe, so later messages are dropped. It ignores
// errors, because the proxy must not fail if its parent has exited.
func (p *readyPipe) tell(message string) {
	if p == nil || p.w == nil {
		return
	}
	_, _ = io.WriteString(p.w, message)
	_ = p.w.Close()
	p.w = nil
}
