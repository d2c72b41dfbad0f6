package dial

import (
	"net"

	"golang.org/x/crypto/ssh"
	"k8s.io/utils/clock"
)

// KeepaliveEvery is keepaliveEvery.
const KeepaliveEvery = keepaliveEvery

// NewConn opens a channel to the default socket, and times its keepalives with clk.
func NewConn(tcp net.Conn, client *ssh.Client, clk clock.WithTickerAndDelayedExecution) (net.Conn, error) {
	c := newConn(tcp, client, clk)
	channel, err := client.Dial("unix", DefaultSocket)
	c.Conn = channel
	return c, err
}

// Ended returns a channel that is closed when the SSH connection under c has ended.
func Ended(c net.Conn) <-chan struct{} {
	return c.(*conn).gone
}
