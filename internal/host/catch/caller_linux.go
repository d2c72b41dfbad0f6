package catch

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// mayHaveIPAddress judges by the length of the address alone, which needs no access to the caller.
// Agents for keys hide their memory, and connect only to Unix sockets.
func (c call) mayHaveIPAddress() bool {
	const storage = 128               // struct sockaddr_storage
	length := uint32(c.addressLength) //nolint:gosec // the kernel also reads 32 bits
	return length == unix.SizeofSockaddrInet4 || length == unix.SizeofSockaddrInet6 || length == storage
}

// destination reads the call's address from the caller's memory. The result is invalid unless that
// is an IP address. It is in its IPv6 form if the socket is one for IPv6.
func (c call) destination() (netip.AddrPort, error) {
	// These are the lengths of sockaddr_in, and of sockaddr_in6 without its scope.
	const length4, length6 = 16, 24
	raw := make([]byte, min(uint32(c.addressLength), length6)) //nolint:gosec // the kernel also reads 32 bits
	if len(raw) < length4 {
		return netip.AddrPort{}, nil
	}

	if err := c.readAddress(raw); err != nil {
		return netip.AddrPort{}, err
	}

	switch family, port := binary.NativeEndian.Uint16(raw), binary.BigEndian.Uint16(raw[2:]); {
	case family == unix.AF_INET:
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(raw[4:])), port), nil
	case family == unix.AF_INET6 && len(raw) == length6:
		return netip.AddrPortFrom(netip.AddrFrom16([16]byte(raw[8:])), port), nil
	}
	return netip.AddrPort{}, nil
}

// readAddress fills raw from the caller's memory. It fails with EFAULT for a bad pointer.
func (c call) readAddress(raw []byte) error {
	local := unix.Iovec{Base: &raw[0]}
	local.SetLen(len(raw))
	remote := unix.RemoteIovec{Base: uintptr(c.address), Len: len(raw)}
	_, err := unix.ProcessVMReadv(int(c.thread), []unix.Iovec{local}, []unix.RemoteIovec{remote}, 0)
	if !errors.Is(err, unix.EPERM) {
		return err
	}

	// The default seccomp profile of containerd 1.6 refuses that call. The file needs the same
	// permission on the process, but no unusual call.
	memory, err := os.Open(fmt.Sprintf("/proc/%d/mem", c.thread))
	if err != nil {
		return err
	}
	defer memory.Close() //nolint:errcheck // only read

	if _, err := memory.ReadAt(raw, int64(c.address)); err != nil { //nolint:gosec // a negative offset fails too
		return unix.EFAULT
	}
	return nil
}

// protocol returns the kernel's name for the socket's protocol, such as TCP, MPTCPv6 or UDP.
func (c call) protocol() (string, error) {
	name := make([]byte, 32)
	n, err := unix.Getxattr(fmt.Sprintf("/proc/%d/fd/%d", c.thread, c.descriptor()), "system.sockprotoname", name)
	if err != nil {
		return "", err
	}
	return strings.TrimRight(string(name[:n]), "\x00"), nil
}

func (c call) descriptor() int { return int(int32(c.socket)) } //nolint:gosec // the kernel also reads 32 bits

// flags returns the flags of the caller's descriptor, such as O_NONBLOCK.
func (c call) flags() (int, error) {
	thread, err := procfs.NewProc(int(c.thread))
	if err != nil {
		return 0, err
	}
	info, err := thread.FDInfo(strconv.Itoa(c.descriptor()))
	if err != nil {
		return 0, err
	}
	flags, err := strconv.ParseInt(info.Flags, 8, 32)
	return int(flags), err
}

// variables returns the environment with which the caller has started, unless it is another user's
// process. That user could otherwise make this process connect to a port that serves only its owner.
func (c call) variables(ownUser int) []string {
	var file unix.Stat_t
	path := fmt.Sprintf("/proc/%d/environ", c.thread)
	if unix.Stat(path, &file) != nil || int64(file.Uid) != int64(ownUser) {
		return nil
	}
	text, _ := os.ReadFile(path) // The run's own routes then apply.
	return strings.Split(string(text), "\x00")
}

func (c call) status() (procfs.ProcStatus, error) {
	thread, err := procfs.NewProc(int(c.thread))
	if err != nil {
		return procfs.ProcStatus{}, err
	}
	return thread.NewStatus()
}

// borrow returns a descriptor of the caller's own socket, which must be closed.
func (c call) borrow() (int, error) {
	process, err := unix.PidfdOpen(int(c.thread), unix.PIDFD_THREAD)
	if err != nil { // Before Linux 6.9, this needs the ID of the process, which is slow to look up.
		status, _ := c.status()
		process, err = unix.PidfdOpen(status.TGID, 0)
	}
	if err != nil {
		return 0, err
	}
	defer unix.Close(process) //nolint:errcheck // nothing is buffered
	return unix.PidfdGetfd(process, c.descriptor(), 0)
}

// asCaller runs f with the caller's user and group, if this process is root. Root lacks
// CAP_SYS_PTRACE in a container, and can then read only the processes of its own user. The
// goroutine must be locked to its thread, which alone changes its user.
func (c call) asCaller(f func() error) error {
	status, err := c.status()
	if err != nil || unix.Geteuid() != 0 {
		return unix.EPERM
	}

	const unchanged = ^uintptr(0)
	set := func(number, realID, effectiveID uintptr) error {
		// unix.Setresuid would change every thread. The saved ID stays root, which allows the way back.
		if _, _, errno := unix.RawSyscall(number, realID, effectiveID, unchanged); errno != 0 {
			return errno
		}
		return nil
	}

	user, group := uintptr(status.UIDs[0]), uintptr(status.GIDs[0])
	defer set(unix.SYS_SETRESGID, uintptr(unix.Getgid()), uintptr(unix.Getegid())) //nolint:errcheck // root may set any group
	defer set(unix.SYS_SETRESUID, uintptr(unix.Getuid()), 0)                       //nolint:errcheck // the saved ID allows it
	if errors.Join(set(unix.SYS_SETRESGID, group, group), set(unix.SYS_SETRESUID, user, user)) != nil {
		return unix.EPERM
	}
	return f()
}
