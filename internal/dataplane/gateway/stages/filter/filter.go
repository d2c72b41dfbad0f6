// Package filter decides what a client may fetch. A request that a filter rejects uses no exit, no
// turn at a paced site and nothing of a Budget.
package filter

import (
	"context"
	"net/netip"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/hostlist"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/stages/pipeline"
)

// Filter returns the response to a request that must not be sent, and otherwise nil. It does not block.
type Filter func(*pipeline.Request) *message.Failure

// Options configure the filters.
type Options struct {
	// Internal reports whether an address is local or private, and forbidden to clients.
	Internal func(netip.Addr) bool
	// AllowPrivateNames lets clients ask for names that cannot be public.
	AllowPrivateNames bool
	// IsMetadataService reports whether a rejected host is a cloud's metadata service.
	IsMetadataService func(host string) bool
	// HostsOf returns the hosts that a client may reach.
	HostsOf func(*exits.Client) *hostlist.List
	Sites   *site.Holder
	// NamespacesOf returns the namespaces in which a client has exits.
	NamespacesOf func(*exits.Client) []string
}

// Stage applies the filters to each request, and passes it on if none rejects it.
type Stage struct {
	filters []Filter
	next    pipeline.Stage
}

// New returns the stage with all filters, in their order.
func New(o Options, next pipeline.Stage) *Stage {
	return &Stage{next: next, filters: []Filter{
		AllowedHosts(o.HostsOf),
		publicDestination(o),
		refusedBySite(o.Sites, o.NamespacesOf),
	}}
}

// Check returns the response of the first filter that rejects req, or nil. It is also called
// directly for a tunnel that is opened only to be inspected.
func (s *Stage) Check(req *pipeline.Request) *message.Failure {
	for _, filter := range s.filters {
		if rejected := filter(req); rejected != nil {
			return rejected
		}
	}
	return nil
}

// RoundTrip implements pipeline.Stage.
func (s *Stage) RoundTrip(ctx context.Context, req *pipeline.Request) (*message.Response, *message.Failure) {
	if rejected := s.Check(req); rejected != nil {
		return nil, rejected
	}
	req.Filters = s
	return s.next.RoundTrip(ctx, req)
}
