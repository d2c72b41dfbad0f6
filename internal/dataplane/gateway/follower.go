package gateway

import (
	"context"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

// follower serves a request in which the command epx run asks the gateway about its own run. Such a
// request is not sent to any proxy. follower implements forwardproxy.Route.
type follower struct {
	g      *Gateway
	client *parameters
}

// RoundTrip implements forwardproxy.Route.
func (f follower) RoundTrip(ctx context.Context, m *message.Request) (*message.Response, *message.Failure) {
	return f.g.runs.Serve(ctx, f.client.Principal, f.client.followedID, m.Path)
}

// Inspect implements forwardproxy.Route.
func (follower) Inspect(context.Context, *message.Request) (forwardproxy.Inspection, *message.Failure) {
	return nil, nil
}

// ChecksServerName implements forwardproxy.Route.
func (follower) ChecksServerName() bool { return false }

// CheckServerName implements forwardproxy.Route.
func (follower) CheckServerName(string) *message.Failure { return nil }

// Observe implements forwardproxy.Route.
func (follower) Observe(clientevent.Event) {}

// LogValues implements forwardproxy.Route.
func (f follower) LogValues() []any { return []any{"principal", f.client.Principal} }

// Close implements forwardproxy.Route.
func (f follower) Close() { f.g.admission.dismiss(f.client) }
