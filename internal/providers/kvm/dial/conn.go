package dial

import (
	"net"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"
	"k8s.io/utils/clock"
)

// closeWait limits how long Close waits for the SSH library's goroutines to exit.
const closeWait = time.Second

// conn is an SSH channel to libvirt's socket. It owns the SSH connection, which carries no other
// channel.
type conn struct {
	net.Conn // the SSH channel; nil until it is open
	tcp      net.Conn
	// Close closes stop. gone is closed when the SSH connection has ended.
	stop, gone chan struct{}
	// helpers tracks the keepalive goroutine, so that Close can wait for it.
	helpers sync.WaitGroup
	once    sync.Once
}

// newConn returns a conn that monitors client and sends it keepalives, until Close is called.
func newConn(tcp net.Conn, client *ssh.Client, clk clock.WithTickerAndDelayedExecution) *conn {
	c := &conn{tcp: tcp, stop: make(chan struct{}), gone: make(chan struct{})}
	go func() {
		_ = client.Wait()
		close(c.gone)
	}()
	c.helpers.Go(func() { c.keepalive(client, clk) })
	return c
}

// Read returns net.ErrClosed after Close, even if unread data had already arrived.
func (c *conn) Read(b []byte) (int, error) {
	if c.closed() {
		return 0, net.ErrClosed
	}
	n, err := c.Conn.Read(b)
	return n, c.outcome(err)
}

// Write returns net.ErrClosed after Close. It blocks while the remote side accepts no more data.
func (c *conn) Write(b []byte) (int, error) {
	if c.closed() {
		return 0, net.ErrClosed
	}
	n, err := c.Conn.Write(b)
	return n, c.outcome(err)
}

// Close closes the TCP connection, which also ends the SSH connection and the channel. It sends no
// SSH close message, because an unresponsive host would not read the message and a healthy host
// does not need it.
func (c *conn) Close() error {
	c.once.Do(func() {
		close(c.stop)
		_ = c.tcp.Close()
		bound := time.NewTimer(closeWait)
		defer bound.Stop()

		select {
		case <-c.gone:
			c.helpers.Wait()
		case <-bound.C:
		}
	})
	return nil
}

func (c *conn) closed() bool {
	select {
	case <-c.stop:
		return true
	default:
		return false
	}
}

func (c *conn) outcome(err error) error {
	if err != nil && c.closed() {
		return net.ErrClosed
	}
	return err
}
