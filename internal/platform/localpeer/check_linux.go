package localpeer

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"

	"github.com/prometheus/procfs"
)

// Check returns nil if the client of an accepted TCP connection belongs to this process's user, to
// root, or to a descendant of this process. Errors: ErrStranger and ErrClosed.
func Check(conn net.Conn) error {
	client, server := addressOf(conn.RemoteAddr()), addressOf(conn.LocalAddr())
	s, err := querySocket(client, server)
	if err != nil { // Some kernels and sandboxes have no sock_diag.
		s, err = searchSocket(client, server)
	}

	switch {
	case err != nil:
		return fmt.Errorf("%w, and the client's user is unknown: %w", ErrStranger, err)
	case s.inode == 0: // Linux reports root as the user of such a socket.
		return ErrClosed
	case s.uid == 0, int64(s.uid) == int64(os.Geteuid()), heldByDescendant(s): //nolint:gosec // a user ID has 32 bits
		return nil
	}
	return fmt.Errorf("%w, and the client has the user ID %d", ErrStranger, s.uid)
}

func addressOf(a net.Addr) netip.AddrPort {
	tcp, _ := a.(*net.TCPAddr)
	return netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), tcp.AddrPort().Port())
}

// heldByDescendant reports whether a descendant of this process has the socket. The files of another
// user's process are hidden without CAP_SYS_PTRACE, as after sudo -u or in a container. It then
// suffices that the descendant runs as the socket's user.
func heldByDescendant(s socket) bool {
	return slices.ContainsFunc(descendants(), func(p procfs.Proc) bool {
		if status, err := p.NewStatus(); err != nil || !slices.Contains(status.UIDs[:], s.uid) {
			return false
		}
		if _, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", p.PID)); errors.Is(err, fs.ErrPermission) {
			return true
		}

		files, _ := p.FileDescriptorTargets() // The process may have ended.
		return slices.Contains(files, fmt.Sprintf("socket:[%d]", s.inode))
	})
}

func descendants() []procfs.Proc {
	all, _ := procfs.AllProcs() // Without /proc, no descendant is known.
	children := map[int][]procfs.Proc{}
	for _, p := range all {
		if stat, err := p.Stat(); err == nil {
			children[stat.PPID] = append(children[stat.PPID], p)
		}
	}

	found := children[os.Getpid()]
	delete(children, os.Getpid()) // A process ID that was reused meanwhile must not make a cycle.
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].PID]...)
	}
	return found
}
