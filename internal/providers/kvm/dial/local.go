package dial

import (
	"context"
	"net"
	"sync"
)

// local connects to libvirt's unix socket on the operator's own machine.
func (t Target) local(ctx context.Context) (net.Conn, error) {
	whom := "libvirt at " + t.Socket
	if ctx.Err() != nil {
		return nil, ended(ctx, whom, connecting)
	}

	conn, err := t.Dialer(ctx, "unix", t.Socket)
	switch {
	case err == nil:
		return &localConn{Conn: conn}, nil
	case ctx.Err() != nil:
		return nil, ended(ctx, whom, connecting)
	case timedOut(err):
		return nil, late(err, whom, connecting)
	}

	return nil, failed(LibvirtUnreachable, err,
		"%s cannot be reached: %s; check that libvirtd runs and that the operator may use its socket",
		whom, reduced(err))
}

// localConn is a unix socket connection that may be closed more than once. Unlike the SSH
// connection, it supports deadlines.
type localConn struct {
	net.Conn
	once sync.Once
}

// Close closes the connection without blocking. Only the first call can return an error.
func (c *localConn) Close() (err error) {
	c.once.Do(func() { err = c.Conn.Close() })
	return err
}
