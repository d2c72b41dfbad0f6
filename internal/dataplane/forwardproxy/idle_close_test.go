package forwardproxy

import (
	"bytes"
	"net"
	"sync"
	"testing"
	"time"
)

// lateListener holds back the read of a request for /late until the server interrupts it, as a busy
// machine can.
type lateListener struct {
	net.Listener
	arrived chan struct{}
}

func (l lateListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &lateConn{Conn: c, arrived: l.arrived, interrupted: make(chan struct{})}, nil
}

type lateConn struct {
	net.Conn
	arrived, interrupted chan struct{}
	once                 sync.Once
}

func (c *lateConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if bytes.Contains(p[:n], []byte("/late")) {
		close(c.arrived)
		<-c.interrupted
	}
	return n, err
}

func (c *lateConn) SetReadDeadline(at time.Time) error {
	select {
	case <-c.arrived:
		c.once.Do(func() { close(c.interrupted) })
	default:
	}
	return c.Conn.SetReadDeadline(at)
}

func TestARequestThatCrossesTheCloseOfItsIdleConnectionGetsNoErrorPage(t *testing.T) {
	for name, closeIdle := range map[string]func(t *testing.T, s *Server, proxy string){
		"a shutdown":   func(t *testing.T, s *Server, _ string) { must(t, s.Shutdown(t.Context())) },
		"a new client": func(t *testing.T, _ *Server, proxy string) { dialPeer(t, proxy) },
	} {
		t.Run(name, func(t *testing.T) {
			s, _ := startProxy(t, Config{MaxConnections: 1, DisplaceIdle: func() bool { return true }})
			proxy, site := lateListener{listen(t), make(chan struct{})}, listen(t)
			go func() { _ = s.Serve(proxy) }()
			client := dialPeer(t, proxy.Addr().String())
			client.send("GET http://" + site.Addr().String() + "/ HTTP/1.1\r\nHost: x\r\n\r\n")
			origin := accept(t, site)
			origin.head()
			origin.send("HTTP/1.1 204 No Content\r\n\r\n")
			client.answer("GET")

			client.send("GET http://" + site.Addr().String() + "/late HTTP/1.1\r\nHost: x\r\n\r\n")
			<-proxy.arrived
			closeIdle(t, s, proxy.Addr().String())
			client.expectClosed()
		})
	}
}
