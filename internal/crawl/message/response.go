package message

import (
	"net"
	"net/http"
	"strings"
	"time"
)

// peekTime is the longest time for which Peek delays a response to wait for its body.
const peekTime = time.Second

// Response is a final response. It is valid until its body is closed, which its receiver must do
// exactly once.
type Response struct {
	Head
	Body Body
	// Informed says that the site has sent an interim response before this one.
	Informed bool
	// Tunnel is the connection to the site after a CONNECT or a 101, and otherwise nil. Closing the
	// body closes the tunnel.
	Tunnel net.Conn
	// Meter, unless it is nil, must be told of the bytes that cross Tunnel.
	Meter TunnelMeter
}

// TunnelMeter counts the bytes that are about to be sent to a site and to its client. It is safe
// for concurrent use and does not block.
type TunnelMeter interface{ Moved(up, down int) }

// IsEventStream reports whether the body consists of server-sent events.
func (r *Response) IsEventStream() bool {
	f := r.Find("Content-Type")
	return f != nil && strings.HasPrefix(f.Value, "text/event-stream")
}

// Peek returns the beginning of the body. It waits up to a second for limit bytes, unless the
// response is a stream of events.
func (r *Response) Peek(limit int) Prefix {
	if r.IsEventStream() {
		return r.Body.Peek(limit, 0)
	}
	return r.Body.Peek(limit, peekTime)
}

// Copy reads the body and returns the response in memory. It returns nil if Peek does not get all
// of the body. r must still be closed.
func (r *Response) Copy(limit int) *Response {
	body := &Buffer{}
	if !r.Peek(limit).Complete || r.Body.Stream(body) != nil {
		return nil
	}
	return &Response{Head: r.Clone(), Body: body}
}

// Failure is an error response that the proxy itself generates. It must contain nothing secret, and
// no part of a request that was not validated.
type Failure struct {
	Status int
	// Code is the error in Proxy-Status (RFC 9209).
	Code string
	// Text is the body, without a line break.
	Text string
	// RetryAfter is the value of the Retry-After field in seconds. 0 omits the field.
	RetryAfter int
	Fields     []Field
}

// These are the failures that every kind of proxy can respond with.
var (
	ProtocolError = &Failure{
		Status: http.StatusBadGateway,
		Code:   "http_protocol_error",
		Text:   "destination sent a response that a proxy cannot relay",
	}
	BadBody = &Failure{
		Status: http.StatusBadRequest,
		Code:   "http_request_error",
		Text:   "request body cannot be read",
	}
	Unroutable = &Failure{
		Status: http.StatusBadGateway, Code: "destination_ip_unroutable",
		Text: "the exit has no route to the destination; an IPv6 exit cannot reach a site that has only IPv4, or the reverse",
	}
	// Unprocessed and NeedsHTTP1 are for an HTTP/2 request that only its client can send again. The
	// client receives the site's refusal of the stream.
	Unprocessed = &Failure{
		Status: http.StatusBadGateway,
		Code:   "connection_terminated",
		Text:   "the site has refused the stream",
	}
	NeedsHTTP1 = &Failure{
		Status: http.StatusBadGateway,
		Code:   "connection_terminated",
		Text:   "the site requires HTTP/1.1",
	}
)
