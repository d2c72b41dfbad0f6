package http2

import (
	"net/http"

	framing "golang.org/x/net/http2"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
)

// ClientOptions configure a Client. All are required.
type ClientOptions struct {
	// Mirror describes how a client has opened its own HTTP/2 connection to the gateway. The
	// connection to the site is opened in the same way.
	Mirror *message.Mirror
	// Memory is the budget that is charged for response content that has arrived faster than it is read.
	Memory  fair.Account
	Workers *Workers
	// Unclaimed is called when the socket may have traffic that no request will count: when data
	// has arrived for a request that has ended, when frames have passed while there is no request,
	// and after the connection was closed. It must not block.
	Unclaimed func()
}

// Client is an HTTP/2 connection to a site. A response that is not read stalls the other responses, so
// all requests that the connection carries at one time should come from the same client of the gateway.
type Client struct {
	Conn
	unclaimed func()
	// next is the ID of the next stream.
	next uint32
	// reserved counts the requests that are about to open a stream.
	reserved int
	// used says that Reserve has accepted at least one request.
	used bool
	// refused is the error for a request that Reserve has accepted, but that the connection can no
	// longer send.
	refused error
}

// NewClient opens a connection on a socket on which HTTP/2 has been negotiated. It does not block.
// The connection closes the socket.
func NewClient(socket *wire.Conn, o ClientOptions) *Client {
	c := &Client{unclaimed: o.Unclaimed, next: o.Mirror.FirstStream, refused: ErrRefused}
	c.init(socket, c, maxResponseHeaderBytes, o.Memory, o.Workers)
	// The client's recorded opening frames are only queued here. They are written together with the
	// first request, because real clients do not wait in between either.
	c.replay(o.Mirror.Opening)
	go c.run()
	return c
}

func (c *Client) run() {
	defer c.unclaimed()
	defer c.Cut()
	defer func() {
		if recover() != nil {
			// A panic that one site's bytes trigger must fail that site's requests, and not end the
			// process.
			_ = c.take(nil, errPanic)
		}
	}()

	_ = c.read() // the streams report the error
	c.awaitWriter()
}

// Reserve reserves room for one request. It returns nil if the connection cannot take another
// request, which never happens on a new connection. Otherwise the caller must call Call.RoundTrip
// once.
func (c *Client) Reserve() *Call {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.used && (!c.usable() || int64(len(c.streams)+c.reserved) >= c.peer.streamsAtOnce || c.isCongested()) {
		return nil
	}
	c.used = true
	c.reserved++
	return &Call{client: c}
}

func (c *Client) usable() bool { return c.err == nil && !c.draining && c.next < maxWindow }

// Usable reports whether the connection may take further requests, now or once its current requests
// have ended.
func (c *Client) Usable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.usable()
}

// Drain closes the connection once its requests have ended. It does not block.
func (c *Client) Drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drainLocked()
}

func (c *Client) isIdle(id uint32) bool { return id%2 == 1 && id >= c.next }

func (c *Client) observe(f framing.Frame) error {
	switch f := f.(type) {
	case *framing.PushPromiseFrame:
		if f.PromiseID == 0 || f.PromiseID%2 == 1 {
			return protocolError("a pushed stream has an odd ID")
		}
		parent := c.streams[f.StreamID]
		if parent == nil || parent.pushes == maxPushes {
			return c.spend(resetCost)
		}
		parent.pushes++
	case *framing.GoAwayFrame:
		c.refused = refusal(f.ErrCode)
		for id, s := range c.streams {
			if id > f.LastStreamID && !s.isAnswered() {
				s.failLocked(c.refused)
			}
		}
		c.drainLocked()
	}
	return nil
}

func (c *Client) takeReset(*Stream) error { return c.spend(1) }

// noteTraffic calls ClientOptions.Unclaimed while no stream is open, so that frames that belong to
// no request, such as a PING or a late acknowledgement, are still counted as traffic.
func (c *Client) noteTraffic() {
	if len(c.streams) == 0 {
		c.unclaimed()
	}
}

func (c *Client) takeStray(f *framing.DataFrame) error {
	c.unclaimed()
	if !c.dropData(f) {
		return violation{framing.ErrCodeFlowControl, "DATA on a stream that is closed"}
	}
	if f.Length == 0 {
		return c.spend(1)
	}
	return nil
}

func (c *Client) takeHeaders(s *Stream, b *headerBlock) error {
	switch {
	case c.isIdle(b.id):
		return protocolError("HEADERS on a stream that is not open")
	case s == nil:
		c.unclaimed()
		return c.dropBlock()
	}

	head, valid := responseOf(b)
	s.changed.Broadcast()
	if valid && head.Interim() && !b.last && s.interims < maxInterim {
		s.interims++
		s.interim = append(s.interim, head)
		return nil
	}

	if !valid || head.Interim() {
		return c.reject(s.id, framing.ErrCodeProtocol)
	}
	if b.last || s.headOnly || head.Status == http.StatusNoContent || head.Status == http.StatusNotModified {
		head.Length = 0
	}
	c.overhead.credit(contentCredit)
	s.head = head
	// The body is not checked against content-length. The gateway's client speaks HTTP/2 too, and
	// decides itself what a wrong length means.
	s.in = inbox{headArrived: true, missing: -1}
	if b.last {
		s.end(nil)
	}
	return nil
}
