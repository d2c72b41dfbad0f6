package forwardproxy

import (
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
)

// maxLoggedMethod is the length to which the log truncates a method, because a client can send a
// method of any length.
const maxLoggedMethod = 32

// record is the access log's entry for one request. It holds none of the request's header fields,
// path or credentials.
type record struct {
	open        bool
	method      string
	destination string // host:port, empty until the target is known to be well-formed
	status      int
	failure     *message.Failure
	up          atomic.Int64 // body or tunnel bytes sent to the destination
	down        atomic.Int64 // body or tunnel bytes sent to the client
	start       time.Time
}

func (c *conn) begin(method string) { c.rec.begin(&c.server.cfg, method) }

func (c *conn) answered(status int, f *message.Failure) { c.rec.answer(&c.server.cfg, status, f) }

// begin starts the record of a request.
func (r *record) begin(cfg *Config, method string) {
	*r = record{open: true, method: method[:min(len(method), maxLoggedMethod)], start: cfg.Clock.Now()}
}

// answer records the status of the response before the client can see it. f is nil unless the proxy
// itself responds with a failure.
func (r *record) answer(cfg *Config, status int, f *message.Failure) {
	r.status, r.failure = status, f
	cfg.Observe(f)
}

// log ends the record, and writes it to the access log if that log is enabled. route can be nil.
func (r *record) log(cfg *Config, route Route) {
	open, method := r.open, r.method
	r.open = false
	// The method is a substring of the request's head, which an idle connection would otherwise
	// keep in memory.
	r.method = ""
	if !open || !cfg.Log.V(1).Enabled() {
		return
	}

	values := []any{
		"method", method, "destination", r.destination, "status", r.status,
		"bytesUp", r.up.Load(), "bytesDown", r.down.Load(), "duration", cfg.Clock.Since(r.start).String(),
	}
	if r.failure != nil {
		values = append(values, "code", r.failure.Code)
	}
	if route != nil {
		values = append(values, route.LogValues()...)
	}
	cfg.Log.V(1).Info("request", values...)
}
