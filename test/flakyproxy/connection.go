package flakyproxy

import (
	"bufio"
	"cmp"
	"context"
	"io"
	"math"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

// connection relays bytes between a client and a site. It cannot read a tunnel, so it treats the
// first bytes that the site sends after bytes from the client as the start of a new response. A
// tunnel must therefore carry HTTP/1.1 over TLS 1.3.
type connection struct {
	handshake
	pool         *Pool
	exit         *boundExit
	client, site net.Conn
	in           *bufio.Reader
	// asked says that the client has sent bytes since the last response began.
	asked atomic.Bool
}

func (p *Pool) serve(ctx context.Context, client net.Conn, e entry) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = client.Close() })

	open := p.open.Add(1)
	defer p.open.Add(-1)

	c := &connection{pool: p, client: client, in: bufio.NewReader(client)}
	if e.hangs {
		c.hang()
	}
	if e.dead {
		return
	}

	var err error
	if c.handshake, err = readHandshake(c.in, client); err != nil {
		return
	}
	if p.o.AccountLimit > 0 && open > p.o.AccountLimit {
		c.respond(http.StatusTooManyRequests)
		return
	}

	c.exit = p.exitFor(e, c.username)
	defer time.AfterFunc(time.Until(c.exit.Ends), cancel).Stop()
	status := c.connect(ctx, e)
	c.respond(status)
	if status != http.StatusOK {
		return
	}

	context.AfterFunc(ctx, func() { _ = c.site.Close() })
	go func() {
		defer cancel()
		c.relayRequests()
	}()
	c.relayResponses(ctx)
}

// respond ignores an error, because the next read shows that the client has left.
func (c *connection) respond(status int) { _, _ = c.client.Write(c.reply(status)) }

// hang blocks until the client disconnects, or for at most the profile's Silence.
func (c *connection) hang() {
	_ = c.client.SetReadDeadline(time.Now().Add(c.pool.o.Silence))
	_, _ = io.Copy(io.Discard, c.in)
}

// connect dials the destination, and returns the status to send to the client. Together with the
// TLS handshake, a new connection costs 2.5 round trips.
func (c *connection) connect(ctx context.Context, e entry) int {
	o := &c.pool.o
	other := c.destination != o.Site && c.destination != o.Probe
	if other && o.OtherHosts == nil {
		return http.StatusForbidden
	}
	if c.destination != o.Probe {
		c.pool.connections.Add(1)
	}

	fault := c.exit.NextConnection()
	address := c.destination
	if other {
		address = o.Site
		fault = cmp.Or(fault, o.OtherHosts(c.destination))
	}

	if fault.Hangs || fault.Refused {
		c.tellFailure()
	}
	if fault.Hangs {
		c.hang()
		return fault.Status
	}
	wait(ctx, c.exit.RoundTrip*3/2)
	if fault.Refused {
		return fault.Status
	}

	spared := e.sparesProbe && address == o.Probe
	if e.forges && !spared {
		address = o.Impostor
	}
	var err error
	if c.site, err = o.Dial(ctx, c.exit.address, address); err != nil {
		return http.StatusBadGateway
	}
	return http.StatusOK
}

// Write sends bytes of a request to the site.
func (c *connection) Write(data []byte) (int, error) {
	c.asked.Store(true)
	return c.site.Write(data)
}

// relayRequests returns when either side fails, or at a plain request for another host.
func (c *connection) relayRequests() {
	if c.plain == nil {
		_, _ = io.Copy(c, c.in)
		return
	}

	for req := c.plain; req.Host == c.destination; {
		req.Header.Del("Proxy-Authorization")
		err := req.Write(c)
		if err != nil {
			return
		}
		if req, err = http.ReadRequest(c.in); err != nil {
			return
		}
	}
}

func (c *connection) relayResponses(ctx context.Context) {
	buffer := make([]byte, 32<<10)
	handshaking := c.plain == nil
	fault := ResponseFault{Limit: math.MaxInt64}
	// due accumulates the delays of a response, so that late timers do not slow the exit down.
	var due time.Time
	for {
		n, err := c.site.Read(buffer)
		if err != nil {
			return
		}

		if c.asked.Swap(false) {
			if !handshaking {
				fault = c.nextResponse()
			}
			handshaking = false
			due = time.Now().Add(c.exit.RoundTrip + fault.Delay)
		}

		passed := int(min(int64(n), fault.Limit))
		fault.Limit -= int64(passed)
		if due, err = c.send(ctx, buffer[:passed], due); err != nil {
			return
		}
		if passed < n {
			break
		}
	}

	if fault.Silent {
		wait(ctx, c.pool.o.Silence)
	}
}

// nextResponse draws the fault of a response, and tells the Observer if nothing of that response
// will arrive.
func (c *connection) nextResponse() ResponseFault {
	fault := c.exit.NextResponse()
	if fault.Limit == 0 {
		c.tellFailure()
	}
	return fault
}

func (c *connection) tellFailure() {
	if observer := c.pool.o.Observer; observer != nil {
		observer.ConnectionFailed(c.pool.ExitName(c.exit.address.String()))
	}
}

// send writes data to the client at the exit's speed, starting at the time due. It returns the time
// at which the last byte was due. A slow exit sends small parts, so that it does not look silent.
func (c *connection) send(ctx context.Context, data []byte, due time.Time) (time.Time, error) {
	const longestPause = 100 * time.Millisecond
	size := 1 + len(data)/int(1+c.exit.TransferTime(len(data))/longestPause)

	for part := range slices.Chunk(data, size) {
		due = due.Add(c.exit.TransferTime(len(part)))
		wait(ctx, time.Until(due))
		if _, err := c.client.Write(part); err != nil {
			return due, err
		}
		if c.destination != c.pool.o.Probe {
			c.pool.received.Add(int64(len(part)))
		}
	}
	return due, ctx.Err()
}

func wait(ctx context.Context, d time.Duration) {
	if d <= 0 {
		return
	}
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
