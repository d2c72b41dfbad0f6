package localpeer

import (
	"encoding/binary"
	"errors"
	"net/netip"
	"slices"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// socket is one end of a TCP connection. Its inode is 0 once no process has it.
type socket struct{ uid, inode uint64 }

var errNoSocket = errors.New("the system does not list its socket")

// socketID, diagRequest and diagResponse are the messages of
// https://man7.org/linux/man-pages/man7/sock_diag.7.html. Ports and addresses are big-endian.
type socketID struct {
	LocalPort, RemotePort [2]byte
	Local, Remote         [16]byte
	Interface             uint32
	Cookie                [2]uint32
}

type diagRequest struct {
	Header                 unix.NlMsghdr
	Family, Protocol, _, _ uint8
	States                 uint32
	ID                     socketID
}

type diagResponse struct {
	Header     unix.NlMsghdr
	_          [4]uint8
	ID         socketID
	_          [3]uint32
	UID, Inode uint32
}

// querySocket asks the kernel for one socket, which takes the same time however many there are.
func querySocket(local, remote netip.AddrPort) (socket, error) {
	const all = ^uint32(0)
	request := diagRequest{Family: unix.AF_INET6, Protocol: unix.IPPROTO_TCP, States: all}
	request.Header = unix.NlMsghdr{
		Len: uint32(binary.Size(request)), Type: unix.SOCK_DIAG_BY_FAMILY, Flags: unix.NLM_F_REQUEST, //nolint:gosec // 72 bytes
	}
	if local.Addr().Is4() {
		request.Family = unix.AF_INET
	}

	id := &request.ID
	id.Cookie = [2]uint32{all, all}
	binary.BigEndian.PutUint16(id.LocalPort[:], local.Port())
	binary.BigEndian.PutUint16(id.RemotePort[:], remote.Port())
	copy(id.Local[:], local.Addr().AsSlice())
	copy(id.Remote[:], remote.Addr().AsSlice())

	response, err := exchange(request)
	if err != nil {
		return socket{}, err
	}
	// If the connection is gone, the kernel returns a listener that has the same port.
	if response.Header.Type != unix.SOCK_DIAG_BY_FAMILY || response.ID.RemotePort != id.RemotePort {
		return socket{}, errNoSocket
	}
	return socket{uid: uint64(response.UID), inode: uint64(response.Inode)}, nil
}

// exchange does not block, because the kernel responds before the write returns.
func exchange(request diagRequest) (response diagResponse, _ error) {
	fd, err := unix.Socket(unix.AF_NETLINK, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC|unix.SOCK_NONBLOCK, unix.NETLINK_SOCK_DIAG)
	if err != nil {
		return response, err
	}
	defer unix.Close(fd) //nolint:errcheck // nothing is buffered

	message, err := binary.Append(nil, binary.NativeEndian, request)
	if err != nil {
		return response, err
	}
	if _, err := unix.Write(fd, message); err != nil {
		return response, err
	}

	message = make([]byte, binary.Size(response)) // The attributes that follow are discarded.
	n, err := unix.Read(fd, message)
	if err != nil {
		return response, err
	}
	_, err = binary.Decode(message[:n], binary.NativeEndian, &response)
	return response, err
}

// searchSocket reads the table of all sockets, which is slow on a host with many connections.
func searchSocket(local, remote netip.AddrPort) (socket, error) {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return socket{}, err
	}
	v4, err := proc.NetTCP() //nolint:staticcheck // this is the fallback for a system without netlink
	if err != nil {
		return socket{}, err
	}
	// Java also reaches IPv4 addresses from IPv6 sockets. The table is absent if IPv6 is disabled.
	v6, _ := proc.NetTCP6() //nolint:staticcheck // as above

	for _, s := range slices.Concat(v4, v6) {
		if s.LocalPort == uint64(local.Port()) && s.LocalAddr.Equal(local.Addr().AsSlice()) &&
			s.RemPort == uint64(remote.Port()) && s.RemAddr.Equal(remote.Addr().AsSlice()) {
			return socket{uid: s.UID, inode: s.Inode}, nil
		}
	}
	return socket{}, errNoSocket
}
