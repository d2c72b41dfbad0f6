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

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/proctree"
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
	return slices.ContainsFunc(proctree.ReadAll().Below(os.Getpid()), func(descendant proctree.Process) bool {
		p, err := procfs.NewProc(descendant.PID)
		if err != nil {
			return false
		}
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
