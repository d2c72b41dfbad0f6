package through

import (
	"bytes"
	"context"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
)

// loginReply is how the gateway begins a response, and what that says about the client's login.
type loginReply struct {
	start string
	event clientevent.Event
}

// firstReplies count only at the start of a connection.
var firstReplies = []loginReply{
	{"HTTP/1.1 407 ", clientevent.SentNoCredentials},
	{"HTTP/1.1 400 invalid_parameter\r", clientevent.SentWrongCredentials},
	{"HTTP/1.1 200 ", clientevent.Authenticated},
	// These are the replies of SOCKS5, which has only one code for every 503.
	{"\x05\xff", clientevent.SentNoCredentials},
	{"\x05\x02\x01\x01", clientevent.SentWrongCredentials},
	{"\x05\x02\x01\x00\x05\x00", clientevent.Authenticated},
	{"\x05\x02\x01\x00\x05\x01", clientevent.FoundUnavailable},
}

// rejections count at any time, because each plain request on a connection is admitted by itself.
var rejections = []loginReply{
	{"HTTP/1.1 403 invalid_credentials\r", clientevent.SentWrongCredentials},
	{"HTTP/1.1 503 overloaded\r", clientevent.MetConnectionLimit},
	{"HTTP/1.1 503 not_ready\r", clientevent.FoundUnavailable},
	{"HTTP/1.1 431 http_request_error\r", clientevent.SentBadHead},
}

// LoginWatcher reports for each connection whether it has reached the gateway and been admitted. A
// shared gateway cannot say whose client it has turned away, but the client's local port can.
type LoginWatcher struct {
	// Observe must be safe for concurrent use.
	Observe func(clientevent.Event)

	// dialing is held for reading during each dial.
	dialing sync.RWMutex
}

// Watch returns a dial whose connections are reported.
func (w *LoginWatcher) Watch(dial DialFunc) DialFunc {
	return func(ctx context.Context) (net.Conn, error) {
		w.dialing.RLock()
		defer w.dialing.RUnlock()

		conn, err := dial(ctx)
		if err != nil {
			w.Observe(clientevent.FoundUnavailable)
			return nil, err
		}
		return &loginConn{Conn: conn, observe: w.Observe, opened: time.Now()}, nil
	}
}

// AwaitDials blocks until the dials that are under way have succeeded or been reported.
func (w *LoginWatcher) AwaitDials() {
	w.dialing.Lock()
	defer w.dialing.Unlock()
}

type loginConn struct {
	net.Conn
	observe func(clientevent.Event)
	opened  time.Time
	// used says that the client has sent something.
	used atomic.Bool
	// settled says that the end of the connection is no news, because the gateway has responded, the
	// client has left, or the end has been reported.
	settled atomic.Bool
	// start is what has arrived, until isMatched says that no first reply can follow.
	start     string
	isMatched bool
}

func (c *loginConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if n > 0 {
		c.settled.Store(true)
		c.match(p[:n])
	}

	if err != nil {
		c.noteEnd()
	}
	return n, err
}

func (c *loginConn) Write(p []byte) (int, error) {
	c.used.Store(true)
	n, err := c.Conn.Write(p)
	if err != nil {
		c.noteEnd()
	}
	return n, err
}

// noteEnd reports a connection that was closed without a response, as a flooded gateway does at
// once. A browser's spare connection, which the gateway closes much later, has lost nothing.
func (c *loginConn) noteEnd() {
	isSpare := !c.used.Load() && time.Since(c.opened) > time.Second
	if !c.settled.Swap(true) && !isSpare {
		c.observe(clientevent.FoundUnavailable)
	}
}

func (c *loginConn) match(data []byte) {
	for _, reply := range rejections {
		if bytes.HasPrefix(data, []byte(reply.start)) {
			c.observe(reply.event)
		}
	}
	if c.isMatched {
		return
	}

	const longestReply = 64
	c.start += string(data[:min(len(data), longestReply)])
	c.isMatched = true
	for _, reply := range firstReplies {
		if strings.HasPrefix(c.start, reply.start) {
			c.observe(reply.event)
		} else if strings.HasPrefix(reply.start, c.start) {
			c.isMatched = false
		}
	}
}

func (c *loginConn) Close() error {
	c.settled.Store(true)
	return c.Conn.Close()
}

// CloseWrite passes the end of the client's data on.
func (c *loginConn) CloseWrite() error {
	c.settled.Store(true)
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return c.Close()
}
