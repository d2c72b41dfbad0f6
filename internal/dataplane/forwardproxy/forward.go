package forwardproxy

import (
	"errors"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	maxResponseHeaderBytes = 256 << 10
	// maxInterim bounds the 1xx responses to one request, which could otherwise go on for ever.
	maxInterim = 16
)

// forward handles a request in absolute form.
func (x *exchange) forward() next {
	t, err := parseTarget(x.request.Method, x.request.Target)
	if err != nil {
		return x.refuse(badRequest(err))
	}
	return x.forwardTo(t)
}

// forwardTo sends the request over the route's hops until the route lets the client have a response.
func (x *exchange) forwardTo(t target) next {
	t.Request = &x.request.Head
	t.Path = t.path
	x.rec.destination = t.Address
	if x.request.Method == http.MethodTrace { // its response would expose header fields such as cookies to scripts
		return x.refuse(traceDenied)
	}
	if lastHop(&x.request.Head) {
		return x.answerOptions()
	}
	for {
		hop, f := x.dial(t.Destination)
		if f != nil {
			return x.refuse(f)
		}
		if hop.Withheld != nil {
			x.response = *hop.Withheld
			return x.relay(hop, "")
		}
		attempt := x.roundTrip(t, hop)
		if attempt.Err == nil {
			review := x.route.Review(Response{Head: &x.response, Conn: hop.Conn, Repeatable: attempt.Repeatable})
			if review.Withhold {
				x.returnHop()
				continue
			}
			if review.Err == nil {
				return x.relay(hop, review.Fields)
			}
			attempt.Err = review.Err
		}
		_, f = x.dropHop(false)
		if _, clientFailed := x.endUpload(hop.Conn); f == nil && clientFailed {
			f = badBody
		}
		if f == nil {
			f = x.route.Failed(attempt)
		}
		if f != nil {
			return x.refuse(f)
		}
	}
}

func (x *exchange) answerOptions() next {
	field, then := x.connection()
	x.answered(http.StatusOK, nil)
	x.finish(false)
	if _, err := x.Write([]byte("HTTP/1.1 200 OK\r\nContent-Length: 0\r\n" + field + "\r\n")); err != nil {
		return closeNow
	}
	return then
}

// roundTrip sends the request and reads the head of the final response.
func (x *exchange) roundTrip(t target, hop Hop) Attempt {
	x.out = appendRequest(x.out[:0], &x.request.Head, t, hop)
	headSize, length := len(x.out), x.request.Length
	// A body that has arrived whole goes out with the head, and stays in the buffer in case the request is repeated.
	whole := length >= 0 && length <= int64(len(x.Buffered()))
	if whole {
		x.out = append(x.out, x.Buffered()[:length]...)
	}
	n, err := hop.Conn.Write(x.out)
	x.route.Count(min(n, headSize), 0)
	if err != nil {
		return Attempt{Err: err, Sent: n > 0, Repeatable: whole && Idempotent(x.request.Method)}
	}
	if whole {
		(*sent)(x.conn).Moved(int(length))
	} else {
		x.upload(hop.Conn)
	}
	if hop.ResponseTimeout > 0 {
		_ = hop.Conn.SetReadDeadline(deadline(hop.ResponseTimeout))
		defer func() { _ = hop.Conn.SetReadDeadline(time.Time{}) }()
	}
	interim, err := x.readResponse(t, hop)
	if err != nil {
		seen := interim > 0 || errors.Is(err, ErrProxyRejected) && x.response.Status == http.StatusPaymentRequired // sites send 402 too
		return Attempt{Err: err, Sent: true, Repeatable: whole && !seen && Idempotent(x.request.Method)}
	}
	if whole && length > 0 {
		x.Discard(int(length))
		x.bodyRead.Store(true)
	}
	return Attempt{Sent: true, Repeatable: length == 0 && interim == 0 && Idempotent(x.request.Method)}
}

// upload streams the request body while the response is read, because a destination may respond before it has read the body.
func (x *exchange) upload(to *wire.Conn) {
	x.uploaded = make(chan error, 1)
	body := http1.Body{Dst: to, Src: x.Conn, Meter: (*sent)(x.conn), Chunked: true, Strict: true, Consumed: func() { x.bodyRead.Store(true) }}
	go func(length int64, result chan<- error) {
		err := body.Forward(length)
		result <- err
		if err != nil && !isWriteError(err) {
			to.Cut() // no response will come to an incomplete request
		}
	}(x.request.Length, x.uploaded)
}

// endUpload stops the upload, if there is one. It reports whether the body was sent whole, and whether the client broke it.
func (x *exchange) endUpload(to *wire.Conn) (complete, clientFailed bool) {
	if x.uploaded == nil {
		return true, false
	}
	if !x.bodyRead.Load() {
		x.request.Close = true
		_ = x.SetReadDeadline(deadline(0))
	}
	_ = to.SetWriteDeadline(deadline(0))
	err := <-x.uploaded
	x.uploaded = nil
	_ = to.SetWriteDeadline(time.Time{})
	return err == nil, err != nil && !isWriteError(err) && !IsTimeout(err)
}

// readResponse relays interim responses, and returns how many there were.
func (x *exchange) readResponse(t target, hop Hop) (interim int, err error) {
	for h := &x.response; interim <= maxInterim; interim++ {
		if err := h.ReadResponse(hop.Conn, x.request.Method, maxResponseHeaderBytes); err != nil {
			return interim, err
		}
		x.idle.touch()
		x.route.Count(0, h.Size)
		if err := hop.Rejection(&h.Head); err != nil {
			return interim, err
		}
		switch {
		case h.Status == http.StatusSwitchingProtocols && !t.upgrades(), h.Status == http.StatusProxyAuthRequired && t.Inside == NoTunnel:
			// Upgrade was not forwarded, and outside a tunnel a destination's 407 would look like wrong credentials.
			return interim, errNotRelayable
		case !h.Interim():
			return interim, nil
		case !x.request.HTTP10:
			x.out = append(appendResponse(x.out[:0], h, true), "\r\n"...)
			if _, err := x.Write(x.out); err != nil {
				x.abort(badBody) // the client is gone, which is not the hop's fault
				return interim, err
			}
		}
	}
	return interim, errNotRelayable
}

// relay sends the response to the client, with further fields, and ends the request.
func (x *exchange) relay(hop Hop, fields string) next {
	if x.response.Status == http.StatusSwitchingProtocols {
		return x.switchProtocols(hop, fields)
	}
	h, chunked := &x.response, !x.request.HTTP10
	if h.Length < 0 && !chunked {
		x.request.Close = true
	}
	field, then := x.connection()
	x.out = appendResponse(x.out[:0], h, chunked)
	x.out = append(x.out, hop.ResponseFields...)
	x.out = append(x.out, fields...)
	x.out = append(x.out, field...)
	x.answered(h.Status, nil)
	body := http1.Body{Dst: x.Conn, Src: hop.Conn, Out: append(x.out, "\r\n"...), Meter: (*received)(x.conn), Chunked: chunked}
	err := body.Forward(h.Length)
	x.out = body.Out
	complete, _ := x.endUpload(hop.Conn)
	x.finish(err == nil && complete && !h.Close && !BoundToConnection(&x.request.Head))
	if err == nil {
		return then
	}
	if h.Length < 0 && !chunked {
		x.Reset() // a regular close would make the response look complete
	}
	return closeNow
}
