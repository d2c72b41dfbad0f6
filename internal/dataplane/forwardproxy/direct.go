package forwardproxy

import (
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
)

const (
	maxIdleUpstreams   = 256
	maxIdlePerUpstream = 16
)

// directBackend lets every authorized client use one Direct.
type directBackend struct {
	authorize AuthorizeFunc
	route     *Direct
}

// Admit implements Backend.
func (b directBackend) Admit(username, password string, ok bool) (Route, *message.Failure) {
	if b.authorize != nil && !b.authorize(username, password, ok) {
		return nil, Unauthenticated
	}
	return b.route, nil
}

// Direct is a Route that connects to destinations itself. It can carry any number of requests at once.
type Direct struct {
	Dial DialFunc
	// Timeout bounds Dial.
	Timeout time.Duration
	// pool has the idle connections by address. It is nil if none are kept.
	pool *wire.Pool[string]
}

// RoundTrip implements Route. It repeats a request on a new connection if the destination may have
// closed an idle connection just as it was reused.
func (d *Direct) RoundTrip(ctx context.Context, req *message.Request) (*message.Response, *message.Failure) {
	if idle := d.takeIdle(req); idle != nil {
		resp, failed := d.send(ctx, req, idle)
		if failed == nil {
			return resp, nil
		}

		harmless := failed.Progress == message.NotSent || failed.Progress == message.Sent && req.Repeatable()
		if !harmless || http1.IsGarbled(failed.Err) || ctx.Err() != nil {
			return nil, Classify(failed.Err)
		}
		req.Client.Suspend()
	}

	dialing, cancel := context.WithTimeout(ctx, d.Timeout)
	defer cancel()

	c, err := d.Dial(dialing, "tcp", req.Address)
	if err != nil {
		return nil, Classify(err)
	}
	if req.IsTunnel() {
		return wire.Established(wire.New(c)), nil
	}

	resp, failed := d.send(ctx, req, wire.New(c))
	if failed != nil {
		return nil, Classify(failed.Err)
	}
	return resp, nil
}

func (d *Direct) takeIdle(req *message.Request) *wire.Conn {
	if d.pool == nil || req.IsTunnel() {
		return nil
	}
	return d.pool.Get(req.Address)
}

func (d *Direct) send(
	ctx context.Context, req *message.Request, c *wire.Conn,
) (*message.Response, *message.RoundTripError) {
	hop := http1.Hop{Conn: c}
	if d.pool != nil {
		hop.Keeper = poolEntry{d.pool, req.Address}
	}
	return http1.RoundTrip(ctx, req, hop)
}

type poolEntry struct {
	pool    *wire.Pool[string]
	address string
}

// Keep implements http1.Keeper.
func (e poolEntry) Keep(idle *wire.Conn) { e.pool.Put(e.address, idle) }

// Inspect implements Route.
func (*Direct) Inspect(context.Context, *message.Request) (Inspection, *message.Failure) {
	return nil, nil
}

// ChecksServerName implements Route.
func (*Direct) ChecksServerName() bool { return false }

// CheckServerName implements Route.
func (*Direct) CheckServerName(string) *message.Failure { return nil }

// Observe implements Route.
func (*Direct) Observe(clientevent.Event) {}

// LogValues implements Route.
func (*Direct) LogValues() []any { return nil }

// Close implements Route.
func (*Direct) Close() {}
