package forwardproxy

import (
	"net/http"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

// forward handles a request in absolute form.
func (x *exchange) forward() next {
	t, err := parseTarget(x.request.Method, x.request.Target)
	if err != nil {
		return x.refuse(badRequest(err))
	}

	// The URL decides where a request goes (RFC 9112, section 3.2.2). So the Host field is
	// overwritten, unless it is only another spelling of the same host.
	if host := x.request.Find("Host"); host != nil && host.Value != t.authority && !t.sameAs(host.Value) {
		host.SetValue(t.authority)
	}
	x.rec.destination = t.Address
	if x.request.Method == http.MethodTrace {
		// The response to TRACE would expose header fields such as cookies to scripts.
		return x.refuse(traceDenied)
	}
	if lastHop(&x.request.Head) {
		return x.answerOptions()
	}
	return x.forwardTo(t)
}

// forwardTo passes the request to the route, and its response to the client.
func (x *exchange) forwardTo(t target) next {
	x.rec.destination = t.Address
	x.outgoing = message.Request{
		Head:        x.request.Head,
		Destination: t.Destination,
		Authority:   t.authority,
		Path:        t.path,
		Body:        x.requestBody(),
	}

	if !x.request.HTTP10 {
		x.outgoing.Inform = x.inform
	}
	resp, f := x.roundTrip(&x.outgoing)
	if f != nil {
		return x.refuse(f)
	}

	if x.outgoing.Body == &x.buffered {
		(*sent)(x.conn).Moved(len(x.buffered.Content))
		x.Discard(len(x.buffered.Content))
		x.bodyRead.Store(true)
	}

	if resp.Tunnel != nil {
		return x.switchProtocols(resp)
	}
	return x.relay(resp)
}

// lastHop applies Max-Forwards to OPTIONS (RFC 9110 §7.6.2): it counts one hop
// and reports whether the proxy is where the request ends.
func lastHop(h *message.Head) bool {
	if h.Method != http.MethodOptions {
		return false
	}

	f := h.Find("Max-Forwards")
	if f == nil {
		return false
	}

	n, err := strconv.ParseUint(f.Value, 10, 32)
	if err == nil && n > 0 {
		f.SetValue(strconv.FormatUint(n-1, 10))
	}
	return err == nil && n == 0
}

func (x *exchange) answerOptions() next {
	field, then := x.connection()
	x.answered(http.StatusOK, nil)
	x.finish()
	if _, err := x.Write([]byte("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n" + field + "\r\n")); err != nil {
		return closeNow
	}
	return then
}

// requestBody returns the body of the request, or nil if there is none. A body that has arrived in
// full stays in the buffer, in case the request is repeated.
func (x *exchange) requestBody() message.Body {
	switch length := x.request.Length; {
	case length == 0:
		return nil
	case length > 0 && length <= int64(len(x.Buffered())):
		x.buffered = message.Buffer{Content: x.Buffered()[:length]}
		return &x.buffered
	}

	return &upload{x: x,
		Conn: x.Conn, Length: x.request.Length, Meter: (*sent)(x.conn),
		Strict: true, Consumed: func() { x.bodyRead.Store(true) }}
}

// upload is a request body that is still arriving.
type upload struct {
	http1.Reader
	x *exchange
}

// Close implements message.Body.
func (u *upload) Close() {
	if !u.x.bodyRead.Load() {
		u.x.request.Close = true
		_ = u.Conn.SetReadDeadline(wire.Deadline(0))
	}
}

// relayInterim passes a 1xx response on.
func (x *exchange) relayInterim(h *message.Head) error {
	x.out = append(http1.AppendResponse(x.out[:0], h, true), "\r\n"...)
	_, err := x.Write(x.out)
	if err != nil {
		x.abort(message.BadBody) // the client is gone, which is not the next hop's fault
	}
	return err
}

// relay sends the response to the client, and ends the request.
func (x *exchange) relay(resp *message.Response) next {
	// Over TLS, a client can tell from the way in which the connection ends whether such a body was
	// cut. A final chunk would claim that it is whole.
	endsWithTLS := resp.Length == message.UntilClose && !resp.IsWhole && x.outgoing.Inside == message.TLSTunnel
	chunked, unknownLength := !x.request.HTTP10 && !endsWithTLS, resp.Length < 0
	if unknownLength && !chunked {
		x.request.Close = true
	}

	field, then := x.connection()
	x.out = http1.AppendResponse(x.out[:0], &resp.Head, chunked)
	x.out = append(x.out, field...)
	x.answered(resp.Status, nil)
	x.writer = http1.Writer{
		Conn:    x.Conn,
		Out:     append(x.out, "\r\n"...),
		Meter:   (*received)(x.conn),
		Chunked: chunked && unknownLength,
	}

	err := resp.Body.Stream(&x.writer)
	x.out = x.writer.Out
	x.finish()
	if err == nil {
		if endsWithTLS && x.writer.EndedAbruptly {
			x.Cut()
		}
		return then
	}
	if unknownLength && !chunked {
		x.Reset() // a regular close would make the response look complete
	}
	return closeNow
}
