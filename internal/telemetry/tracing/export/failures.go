package export

import (
	"context"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"regexp"
	"sync"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"k8s.io/utils/clock"
)

// quiet is how long a kind of failure to export spans is not logged again after it has been logged.
const quiet = time.Minute

// failures logs, at a limited rate, that spans do not reach the collector.
type failures struct {
	log   logr.Logger
	clock clock.PassiveClock

	mu       sync.Mutex
	refusals logThrottle
	drops    logThrottle
}

// logThrottle limits the log lines about one kind of failure. It holds the time until which they
// are suppressed, and the number of suppressed lines.
type logThrottle struct {
	until  time.Time
	untold int
}

func newFailures(log logr.Logger) *failures { return &failures{log: log, clock: clock.RealClock{}} }

// Handle implements otel.ErrorHandler. It does not log the error's text, which quotes the
// collector's response and the endpoint. The endpoint may hold a password.
func (f *failures) Handle(err error) {
	f.say(&f.refusals, "tracing: spans are not taken by the collector", "reason", classOf(err))
}

// full logs that a span was dropped because the queue is full.
func (f *failures) full() {
	f.say(&f.drops, "tracing: spans are dropped, for they come faster than they can be sent")
}

func (f *failures) say(s *logThrottle, message string, keys ...any) {
	f.mu.Lock()
	defer f.mu.Unlock()

	now := f.clock.Now()
	if now.Before(s.until) {
		s.untold++
		return
	}
	f.log.Info(message, append(keys, "more", s.untold)...)
	s.until, s.untold = now.Add(quiet), 0
}

// httpStatus extracts the HTTP status code from an error message of otlptracehttp. Only the digits
// are used, because the rest of the status is text from the collector.
var httpStatus = regexp.MustCompile(`failed to send to .*?: ([1-5][0-9]{2}) `)

// classOf says why spans did not reach the collector, with a fixed text that does not quote the
// error.
func classOf(err error) string {
	var unknown x509.UnknownAuthorityError
	var host x509.HostnameError
	var invalid x509.CertificateInvalidError
	var name *net.DNSError
	if s, ok := status.FromError(err); ok && s.Code() != codes.OK && s.Code() != codes.Unknown {
		return "gRPC " + s.Code().String()
	}

	// The exporter retries until its timeout, so a timeout can wrap a more telling cause.
	switch {
	case errors.Is(err, syscall.ECONNREFUSED):
		return "connection refused"
	case errors.As(err, &unknown), errors.As(err, &host), errors.As(err, &invalid):
		return "the collector's certificate is not trusted"
	case errors.As(err, &name):
		return "the collector's host name cannot be resolved"
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, os.ErrDeadlineExceeded):
		return "timeout"
	}

	if m := httpStatus.FindStringSubmatch(err.Error()); m != nil {
		return "HTTP " + m[1]
	}
	return "other"
}
