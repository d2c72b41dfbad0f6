package dial

import (
	"context"
	"net"
	"time"
)

// DefaultSocket is where libvirt's daemon listens unless a Target says otherwise.
const DefaultSocket = "/var/run/libvirt/libvirt-sock"

// Target says how to reach the libvirt daemon of a host. It may be used by several goroutines at once.
type Target struct {
	// Address is "host", "host:port", "[v6]" or "[v6]:port". The default port is 22. An empty
	// Address selects the local socket, and the SSH fields are then ignored.
	Address string
	// User is the SSH user name. It is required if Address is set.
	User string
	// KeyFile is the absolute path of the user's private key, which must have no passphrase and be
	// at most 1 MiB. If the file <KeyFile>-cert.pub exists, the certificate in it is offered first.
	KeyFile string
	// KnownHostsFile is the absolute path of the known_hosts file that lists the host's keys. The
	// file may be at most 4 MiB.
	KnownHostsFile string
	// Socket is libvirt's unix socket on that host; DefaultSocket when empty.
	Socket string
	// Dialer opens the network connection, and defaults to a net.Dialer. It must return when its
	// context ends, and closing the returned connection must unblock pending reads and writes.
	Dialer func(ctx context.Context, network, address string) (net.Conn, error)
}

// Dial connects to libvirt's socket. It blocks until it succeeds, fails or ctx ends, and has no
// timeout of its own. Once Dial has returned, ctx no longer affects the connection. Every error is
// an *Error. If ctx has ended, the error also matches ctx.Err().
//
// Closing the connection takes at most a second, whatever the remote side does, and unblocks
// pending reads and writes. Later reads and writes fail with net.ErrClosed, and a second Close does
// nothing. When libvirt closes its end or the transport breaks, Read returns the data that had
// arrived and then io.EOF. An SSH connection does not support deadlines: the SetDeadline methods
// return an error, so close the connection to end a wait.
func (t Target) Dial(ctx context.Context) (net.Conn, error) {
	if t.Socket == "" {
		t.Socket = DefaultSocket
	}
	if t.Dialer == nil {
		t.Dialer = (&net.Dialer{KeepAliveConfig: tcpKeepalive}).DialContext
	}
	if t.Address == "" {
		return t.local(ctx)
	}
	return t.remote(ctx)
}

// tcpKeepalive detects a host that disappears during the SSH handshake, in case Dial's context has
// no deadline.
var tcpKeepalive = net.KeepAliveConfig{Enable: true, Idle: 15 * time.Second, Interval: 5 * time.Second, Count: 3}
