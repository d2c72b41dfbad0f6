package forwardproxy

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// lateBind lets the kernel choose the local port at connect instead of at bind. A port that is
// chosen at bind is reserved for all destinations, so one exit address could have only as many
// connections as there are ephemeral ports. A kernel that lacks the option still chooses at bind.
func lateBind(c syscall.RawConn) error {
	return c.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.SOL_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1)
	})
}
