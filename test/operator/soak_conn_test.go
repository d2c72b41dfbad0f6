package operator

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"time"
)

// clientConn is one connection of an inspected client. Unlike http.Transport, it never repeats a
// request.
type clientConn interface {
	http.RoundTripper
	Close() error
}

// open starts TLS and the client's version of HTTP on socket.
func (c *inspectedClient) open(socket net.Conn, config *tls.Config) (clientConn, error) {
	conn := tls.Client(socket, config)
	if err := conn.Handshake(); err != nil {
		conn.Close()
		return nil, err
	}
	conn.SetDeadline(time.Time{})

	if c.streams == 0 {
		return &http1Conn{conn, bufio.NewReader(conn)}, nil
	}

	transport := &http.Transport{
		DialTLSContext:     func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		ForceAttemptHTTP2:  true,
		DisableCompression: true,
		// No library uses these window sizes by default, so they identify this client.
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerConnection: 3_000_017, MaxReceiveBufferPerStream: 1_000_003},
	}
	return transport.NewClientConn(c.Context(), "https", socket.RemoteAddr().String())
}

// http1Conn is used instead of http.ClientConn, which closes a connection if a busy machine delays
// its writing goroutine by 50 ms.
type http1Conn struct {
	net.Conn
	in *bufio.Reader
}

func (c *http1Conn) RoundTrip(req *http.Request) (*http.Response, error) {
	deadline, _ := req.Context().Deadline()
	c.SetDeadline(deadline)
	if err := req.Write(c); err != nil {
		return nil, err
	}
	return http.ReadResponse(c.in, req)
}
