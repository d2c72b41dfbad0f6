package forwardproxy

import (
	"errors"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	connectionClose     = "Connection: close\r\n"
	connectionKeepAlive = "Connection: keep-alive\r\n"
)

// exchange is the working memory of one HTTP request. It is pooled, so idle connections and tunnels
// hold none.
type exchange struct {
	*conn
	request http1.Head
	// outgoing is the request as the route gets it.
	outgoing message.Request
	// buffered is the request's body, if all of the body has arrived already.
	buffered message.Buffer
	// inform caches the method value x.relayInterim, which would otherwise be allocated for each
	// request.
	inform func(*message.Head) error
	out    []byte
	writer http1.Writer

	// bodyRead says that nothing of the request is left to read from the client.
	bodyRead atomic.Bool
}

var exchanges = sync.Pool{New: func() any {
	x := new(exchange)
	x.inform = x.relayInterim
	return x
}}

func newExchange(c *conn) *exchange {
	x, _ := exchanges.Get().(*exchange)
	x.conn = c
	x.bodyRead.Store(false)
	return x
}

func (x *exchange) recycle() {
	if x.outgoing.Client == nil && cap(x.out) <= 2*wire.BufferSize {
		// Return the exchange to the pool. The condition above excludes an exchange whose request
		// has switched protocols, because that exchange is still in use.
		x.conn = nil
		x.buffered = message.Buffer{}
		x.writer = http1.Writer{}
		exchanges.Put(x)
	}
}

// readHead reads the head of the request, within the header timeout if timed is set.
func (x *exchange) readHead(timed bool) error {
	if timed && x.idle.started() { // only for later requests: conn.serve sets the deadline of the first
		_ = x.SetReadDeadline(wire.Deadline(x.server.cfg.HeaderTimeout))
	}
	if err := x.request.ReadRequest(x.Conn, x.server.cfg.MaxHeaderBytes); err != nil {
		return err
	}
	x.begin(x.request.Method)
	return nil
}

// refuseHead ends the connection after an error of readHead.
func (x *exchange) refuseHead(err error) next {
	if !http1.IsGarbled(err) {
		return closeNow
	}

	switch {
	case x.inspected != nil && x.inspected.to.Inside == message.TLSTunnel:
		x.server.cfg.observe(x.inspected.tunnel, clientevent.SentBadHead)
	case errors.Is(err, http1.ErrTooLarge): // A client of a shared gateway sees this response at its local port.
		x.server.cfg.OnEvent(clientevent.SentBadHead)
	}
	x.begin("")
	x.request = http1.Head{Close: true}
	return x.refuse(badRequest(err))
}

// finish ends the request.
func (x *exchange) finish() {
	x.conn.finish()
	x.outgoing = message.Request{}
}

// serve carries out the request over the connection's route. It does not look at credentials.
func (x *exchange) serve() next {
	if x.request.Method == http.MethodConnect {
		return x.connect()
	}
	return x.forward()
}

// connection decides whether the client's connection carries another request, and returns the field
// that says so.
func (x *exchange) connection() (field string, then next) {
	// An unread body must not be mistaken for the next request.
	unread := x.request.Length != 0 && !x.bodyRead.Load()
	switch {
	case unread:
		return connectionClose, closeGently
	case x.request.Close, x.server.closing.Load():
		return connectionClose, closeNow
	case x.request.HTTP10:
		return connectionKeepAlive, keepAlive
	}
	return "", keepAlive
}

// refuse responds with f and ends the request.
func (x *exchange) refuse(f *message.Failure) next {
	if x.Aborted() != nil {
		x.request.Close = true
	}
	field, then := x.connection()
	x.answered(f.Status, f)
	x.rec.down.Add(int64(len(f.Text) + 1))
	x.finish()

	x.out = x.server.appendFailure(x.out[:0], f, x.request.Method, field)
	if _, err := x.Write(x.out); err != nil {
		return closeNow
	}
	if then == closeNow {
		return closeGently
	}
	return then
}
