package session

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
	"k8s.io/utils/clock"
	"libvirt.org/go/libvirtxml"

	"github.com/egress-proxies/egress-proxies-operator/internal/telemetry/tracing"
)

const (
	// dialLimit is the timeout for connecting to a host, including TCP, SSH and the libvirt handshake.
	dialLimit = 10 * time.Second
	// idle is the interval between routine keepalive calls on a connection, and aliveLimit is the
	// timeout for a keepalive call.
	idle       = 15 * time.Second
	aliveLimit = 10 * time.Second
)

// Options configures the connection to one host.
type Options struct {
	// Dial opens a connection to the daemon's socket. It returns soon after its context has ended.
	Dial func(ctx context.Context) (net.Conn, error)
	// Speak starts a libvirt client on a connection. It defaults to Client and exists so that tests
	// can replace it.
	Speak func(net.Conn) (API, error)
	// Name identifies the host in trace spans and log lines.
	Name string
	// UUID is optional. If it is set, a host that reports a different UUID is rejected.
	UUID string
	// Identified is an optional callback that receives the host's UUID, in lower case, on every new
	// connection. If it returns an error, the connection is rejected. It must not block.
	Identified func(uuid string) error
	Clock      Clock
	// Patience is the timeout for a keepalive call, 10 s by default. It is measured in real time,
	// not on Clock.
	Patience time.Duration
	// Rest returns the cooldown after a failed dial, or 0 for none. During the cooldown, calls fail
	// with the same error without dialing. That keeps a thousand callers from each retrying a key
	// that the host rejects.
	Rest func(error) time.Duration
}

// Clock is the clock interface that this package needs: the current time and tickers.
type Clock = clock.WithTicker

// Host is a client for the libvirt daemon of one host. It connects on the first call and reconnects
// after the connection was lost. It is safe for concurrent use.
type Host struct {
	opts Options
	ctx  context.Context //nolint:containedctx // it controls the connections, which all callers share
	stop context.CancelCauseFunc
	wg   sync.WaitGroup

	mu      sync.Mutex
	link    *Link
	dialing *dialing
	// failed is the error of the last dial. Calls return it without dialing again until the time in
	// the field until.
	failed error
	until  time.Time
}

// dialing is a connection attempt in progress. All callers that need the connection wait for the
// same attempt.
type dialing struct {
	done chan struct{}
	link *Link
	err  error
}

// New returns a Host. It does not connect until the first call.
func New(o Options) *Host {
	ctx, stop := context.WithCancelCause(context.Background())
	return &Host{opts: o, ctx: ctx, stop: stop}
}

// Close closes all connections to the host and returns when they are closed. Calls that are in
// progress fail soon afterwards.
func (h *Host) Close() {
	h.stop(errClosed)
	h.mu.Lock()   // wait for any caller that is adding to h.wg under the lock
	h.mu.Unlock() //nolint:staticcheck // the critical section is empty on purpose
	h.wg.Wait()
}

// enter reports whether the Host is still open. If it is, Close waits until the caller calls leave.
func (h *Host) enter() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ctx.Err() != nil {
		return false
	}
	h.wg.Add(1)
	return true
}

func (h *Host) leave() { h.wg.Done() }

// MismatchError means that the host that responded has a different UUID than the configured one.
type MismatchError struct{ Want, Got string }

func (e *MismatchError) Error() string {
	return "the UUID of the host at this address does not match hostUUID (compare with virsh capabilities)"
}

// Call runs f on the host's shared connection. name is the libvirt procedure's name, for logs and
// traces. Call returns when the daemon responds or ctx ends. If ctx ends first, the call may still
// take effect.
func Call[T any](ctx context.Context, h *Host, name string, f func(API) (T, error)) (T, error) {
	ctx, span := start(ctx, h, name)
	v, err := call(ctx, h, f)
	finish(ctx, span, h.opts.Name, name, err)
	return v, err
}

func call[T any](ctx context.Context, h *Host, f func(API) (T, error)) (T, error) {
	l, err := h.connected(ctx)
	if err != nil {
		var zero T
		return zero, err
	}
	return on(ctx, l, f)
}

// connected returns the shared connection, dialing if necessary. The end of ctx does not cancel the
// dial, because other callers may be waiting for it too.
func (h *Host) connected(ctx context.Context) (*Link, error) {
	if err := ctx.Err(); err != nil {
		return nil, context.Cause(ctx)
	}

	h.mu.Lock()
	if h.link != nil && h.link.alive() {
		defer h.mu.Unlock()
		return h.link, nil
	}

	d := h.dialing
	if d == nil {
		if h.ctx.Err() != nil {
			h.mu.Unlock()
			return nil, errClosed
		}
		if h.failed != nil && h.opts.Clock.Now().Before(h.until) {
			defer h.mu.Unlock()
			return nil, h.failed
		}

		d = &dialing{done: make(chan struct{})}
		h.dialing = d

		// The dial is traced as a child of the first caller's span.
		dctx, span := start(context.WithoutCancel(ctx), h, "dial")
		h.wg.Go(func() {
			h.dial(dctx, d)
			finish(dctx, span, h.opts.Name, "dial", d.err)
			close(d.done) // only after finish, because a waiting caller may then end the parent span
		})
	}
	h.mu.Unlock()

	select {
	case <-d.done:
		return d.link, d.err
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

func (h *Host) dial(ctx context.Context, d *dialing) {
	link, err := h.reach(ctx)
	h.mu.Lock()
	defer h.mu.Unlock()

	h.dialing = nil
	if h.ctx.Err() != nil {
		err = errClosed // closing the Host has also closed the new connection
	}
	d.err, h.failed = err, err
	if err == nil {
		d.link, h.link = link, link
		h.wg.Go(func() { h.watch(link) })
	} else if h.opts.Rest != nil {
		h.until = h.opts.Clock.Now().Add(h.opts.Rest(err))
	}
}

// Open opens a dedicated connection, which the caller must close. Closing the Host also closes the
// connection.
func (h *Host) Open(ctx context.Context) (*Link, error) {
	ctx, span := start(ctx, h, "dial")
	link, err := h.reach(ctx)
	finish(ctx, span, h.opts.Name, "dial", err)
	return link, err
}

// reach dials the host, performs the libvirt handshake and, if configured, checks the host's identity.
func (h *Host) reach(ctx context.Context) (*Link, error) {
	if !h.enter() {
		return nil, errClosed
	}
	defer h.leave()

	ctx, cancel := context.WithTimeoutCause(ctx, dialLimit, errTooLong)
	defer cancel()
	defer context.AfterFunc(h.ctx, cancel)()

	conn, err := h.opts.Dial(ctx)
	if err != nil {
		return nil, err
	}

	link, err := h.open(ctx, conn)
	if err != nil {
		return nil, &openingError{err}
	}
	if h.opts.UUID == "" && h.opts.Identified == nil {
		return link, nil
	}
	if err := h.identify(ctx, link); err != nil {
		link.end(err)
		return nil, err
	}
	return link, nil
}

var errTooLong = fmt.Errorf("no response within %s: %w", dialLimit, context.DeadlineExceeded)

// identify reads the host's UUID, compares it with Options.UUID and passes it to Options.Identified.
func (h *Host) identify(ctx context.Context, link *Link) error {
	text, err := on(ctx, link, API.ConnectGetCapabilities)
	if err != nil {
		return &openingError{fmt.Errorf("reading the host's UUID: %w", err)}
	}

	var caps libvirtxml.Caps
	if err := caps.Unmarshal(text); err != nil {
		return fmt.Errorf("reading the host's UUID: %w", err)
	}
	if h.opts.UUID != "" && !strings.EqualFold(caps.Host.UUID, h.opts.UUID) {
		return &MismatchError{Want: h.opts.UUID, Got: caps.Host.UUID}
	}
	if h.opts.Identified == nil {
		return nil
	}
	return h.opts.Identified(strings.ToLower(caps.Host.UUID))
}

// watch closes the connection when the host stops responding. It sends a keepalive call at regular
// intervals, and whenever a caller has abandoned a call.
func (h *Host) watch(l *Link) {
	ticker := h.opts.Clock.NewTicker(idle)
	defer ticker.Stop()

	for {
		select {
		case <-l.life.Done():
			return
		case <-l.suspect:
		case <-ticker.C():
		}

		if err := h.ask(l); err != nil {
			l.end(fmt.Errorf("the host stopped responding: %w", err))
			return
		}
	}
}

var errSilent = errors.New("no response to a keepalive")

func (h *Host) ask(l *Link) error {
	ctx, cancel := context.WithTimeoutCause(l.life, cmp.Or(h.opts.Patience, aliveLimit), errSilent)
	defer cancel()
	_, err := on(ctx, l, API.ConnectGetLibVersion)
	if answeredByDaemon(err) {
		return nil // an error response also shows that the daemon is alive
	}
	return err
}

// start starts the trace span of one call. If ctx is not part of a trace, as in a health check, it
// starts no span.
func start(ctx context.Context, h *Host, name string) (context.Context, trace.Span) {
	if above := trace.SpanFromContext(ctx); !above.SpanContext().IsValid() {
		return ctx, above
	}
	return tracing.Start(ctx, "kvm."+name, attribute.String("kvm.host", h.opts.Name))
}

// On is like Call, but uses a dedicated connection from Host.Open.
func On[T any](ctx context.Context, l *Link, name string, f func(API) (T, error)) (T, error) {
	ctx, span := start(ctx, l.host, name)
	v, err := on(ctx, l, f)
	finish(ctx, span, l.host.opts.Name, name, err)
	return v, err
}
