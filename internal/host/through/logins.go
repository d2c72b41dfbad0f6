package through

import (
	"context"
	"net"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

// loginReply is how the gateway begins its part of a connection, and what that says about the client's credentials.
type loginReply struct {
	start string
	event forwardproxy.Event
}

var loginReplies = []loginReply{
	{"HTTP/1.1 407 ", forwardproxy.SentNoCredentials},
	{"HTTP/1.1 403 invalid_credentials\r", forwardproxy.SentWrongCredentials},
	{"HTTP/1.1 400 invalid_parameter\r", forwardproxy.SentWrongCredentials},
	{"HTTP/1.1 200 ", forwardproxy.Authenticated},
	// These are the replies of SOCKS5.
	{"\x05\xff", forwardproxy.SentNoCredentials},
	{"\x05\x02\x01\x01", forwardproxy.SentWrongCredentials},
	{"\x05\x02\x01\x00\x05\x00", forwardproxy.Authenticated},
}

// WatchLogins returns a dial that reports for each connection whether the gateway has accepted its credentials, if the first response
// shows that. A shared gateway cannot say whose client it has turned away, but the port through which that has come can.
func WatchLogins(dial DialFunc, observe func(forwardproxy.Event)) DialFunc {
	return func(ctx context.Context) (net.Conn, error) {
		conn, err := dial(ctx)
		if err != nil {
			return nil, err
		}
		return &loginConn{Conn: conn, observe: observe}, nil
	}
}

type loginConn struct {
	net.Conn
	// observe is nil once the beginning is known, and start is what has arrived until then.
	observe func(forwardproxy.Event)
	start   string
}

func (c *loginConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.observe != nil {
		c.match(p[:n])
	}
	return n, err
}

func (c *loginConn) match(data []byte) {
	const longestReply = 64
	c.start += string(data[:min(len(data), longestReply)])
	mayMatchLater := false
	for _, reply := range loginReplies {
		if strings.HasPrefix(c.start, reply.start) {
			c.observe(reply.event)
		} else if strings.HasPrefix(reply.start, c.start) {
			mayMatchLater = true
		}
	}
	if !mayMatchLater {
		c.observe = nil
	}
}

// CloseWrite passes the end of the client's data on.
func (c *loginConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}
