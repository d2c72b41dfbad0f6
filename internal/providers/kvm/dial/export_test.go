package dial

import (
	"net"
	"time"

	"golang.org/x/crypto/ssh"
)

// NewConn opens a channel to the socket with a custom keepalive interval, so that a test need not
// wait for the default interval.
func NewConn(tcp net.Conn, client *ssh.Client, socket string, every time.Duration) (net.Conn, error) {
	c := newConn(tcp, client, every)
	channel, err := client.Dial("unix", socket)
	c.Conn = channel
	return c, err
}

// Ended returns a channel that is closed when the SSH connection under c has ended.
func Ended(c net.Conn) <-chan struct{} {
	return c.(*conn).gone
}
