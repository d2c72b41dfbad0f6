package server

import (
	"bytes"
	"io"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/go-logr/logr"
)

// exchange is the response writer of one request, together with what the middleware knows about
// that request.
type exchange struct {
	http.ResponseWriter
	log logr.Logger
	// status is 0 until the header is written.
	status int
	// route is the route pattern that matched the request, or empty if no pattern did.
	route     string
	principal Principal
	// shared says that the API has other principals than the one of this request.
	shared bool
	// began is when the request arrived.
	began time.Time
	// waits says that this is a lease request that may wait for a proxy.
	waits bool
	// body is nil when the request has none.
	body *incoming
}

// incoming is the body of a request.
type incoming struct {
	io.ReadCloser
	// over says that no more data can come, because the body has ended or reading has failed.
	over bool
}

// Read implements io.Reader.
func (b *incoming) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	b.over = b.over || err != nil
	return n, err
}

// unreadBodyTime is how long net/http waits for the rest of a request body that no handler has
// read. It waits in order to respond and to keep the connection for the next request.
const unreadBodyTime = time.Second

// handler is the function type of the routes and of the middleware around them.
type handler func(x *exchange, r *http.Request)

// Unwrap gives http.ResponseController access to the underlying writer.
func (x *exchange) Unwrap() http.ResponseWriter { return x.ResponseWriter }

// WriteHeader records the status and writes the header.
func (x *exchange) WriteHeader(status int) {
	x.begin(status)
	x.ResponseWriter.WriteHeader(status)
}

// Write records the implied status 200 if no header has been written yet, and writes b.
func (x *exchange) Write(b []byte) (int, error) {
	x.begin(http.StatusOK)
	return x.ResponseWriter.Write(b)
}

// begin records the status, and is called before any part of the response is written. If the
// request's body is unfinished, begin shortens the read deadline. A body that never arrives must
// not occupy the connection for as long as a body that a handler reads.
func (x *exchange) begin(status int) {
	if x.status != 0 {
		return
	}

	x.status = status
	if x.body != nil && !x.body.over {
		// Setting the deadline fails only if there is no open connection, so the error is ignored.
		_ = http.NewResponseController(x.ResponseWriter).SetReadDeadline(time.Now().Add(unreadBodyTime))
	}
}

// maxPooled is the size of the largest buffer that is kept for reuse by a later response.
const maxPooled = 64 << 10

var buffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// json responds with body as JSON. body must be encodable.
func (x *exchange) json(status int, body any) {
	b, _ := buffers.Get().(*bytes.Buffer)
	b.Reset()
	encode(b, body)
	x.encoded(status, b.Bytes())
	recycle(b)
}

func recycle(b *bytes.Buffer) {
	if b.Cap() <= maxPooled {
		buffers.Put(b)
	}
}

// encoded responds with body, which is already encoded as JSON.
func (x *exchange) encoded(status int, body []byte) {
	x.Header().Set("Content-Length", strconv.Itoa(len(body)))
	x.isJSON()
	x.WriteHeader(status)
	// A write error means that the client has disconnected, which needs no handling.
	_, _ = x.Write(body)
}

// isJSON sets the headers of a JSON response. It forbids caching, because leases and lists are
// valid only at the moment of the response.
func (x *exchange) isJSON() {
	h := x.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-store")
	h.Set("X-Content-Type-Options", "nosniff")
}

func (x *exchange) noContent() {
	x.Header().Set("Cache-Control", "no-store")
	x.WriteHeader(http.StatusNoContent)
}
