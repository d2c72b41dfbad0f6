// Package pipeline has the interface that the stages of the gateway share. Package gateway builds
// their chain.
package pipeline

import (
	"context"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/send"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/ownership"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/requestlog"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/runs"
)

// Stage handles a request, usually by passing it on to the next stage. It is safe for concurrent
// use, and otherwise like message.RoundTripper. The response to a CONNECT has the tunnel.
type Stage interface {
	RoundTrip(ctx context.Context, req *Request) (*message.Response, *message.Failure)
}

// Request is the request of an admitted client.
type Request struct {
	*message.Request
	From *exits.Client
	// SiteHost is the canonical name of the site: the TLS server name if there is one, and
	// otherwise the host.
	SiteHost string
	// Inspected says that the responses are classified, and blocked ones retried.
	Inspected bool
	// Reason is why the request is made.
	Reason send.Reason
	// Traits say whether the request belongs to a user. They are zero unless the request comes from
	// a client and is inspected.
	Traits ownership.Traits
	// Affinity, unless it is nil, keeps the request on the exit of an earlier request.
	Affinity *exits.Affinity
	// LastExit, unless it is zero, is the exit through which the request is tried next if it is
	// refused, because its URL may be signed for that exit.
	LastExit exits.Ref
	// Proven, unless it is zero, is the exit that a request which cannot be repeated prefers, because
	// it has just served the client's connection.
	Proven exits.Ref
	// AvoidsLimited replaces Proven at a site that has rejected such a request through its proven exit.
	AvoidsLimited bool
	// Barred has the namespaces whose exits the request may not use because of a Site.
	Barred []string
	// BarredBy is the error response that says why a Site forbids the request to use the exits of
	// the namespaces in Barred.
	BarredBy *message.Failure
	// Undelayed says that no Crawl-delay applies.
	Undelayed bool
	// Continues is the try whose body this request is sent to complete or replace. It is nil for
	// any other request.
	Continues *exits.Try
	// MaxTries, unless it is 0, is how many of the Site's maxTries are left after the earlier
	// requests for the same body.
	MaxTries int
	// Filters are the filters that have let the request pass.
	Filters Filters
	// Tracked is the record of the request in its epx run. It is nil unless the request belongs to
	// a run.
	Tracked *runs.Request
	// The stages record in Progress what happens to the request.
	Progress
}

// Overlap says whether a second try of r may be sent while the first try is still waiting for the site.
func (r *Request) Overlap() ownership.Overlap {
	return r.Traits.Overlap(r.From.Session != "" || r.Affinity != nil)
}

// BelongsToExit reports whether r has a session or a login, in which case the site must not see the
// page of r fetched from another address.
func (r *Request) BelongsToExit() bool { return r.From.Session != "" || r.Affinity.IsLogin() }

// Bar forbids r to use the exits of some namespaces. available has the namespaces in which the
// client has exits. If all of those are now barred, Bar returns the error response to r, and
// otherwise nil.
func (r *Request) Bar(namespaces, available []string, why *message.Failure) *message.Failure {
	r.Barred = append(r.Barred, namespaces...)
	if slices.ContainsFunc(available, func(own string) bool { return slices.Contains(namespaces, own) }) {
		r.BarredBy = why
	}
	if slices.ContainsFunc(available, func(own string) bool { return !slices.Contains(r.Barred, own) }) {
		return nil
	}
	return r.BarredBy
}

// Filters decide what a client may fetch.
type Filters interface {
	// Check returns the response to a request that must not be sent, and otherwise nil. It does not
	// block.
	Check(*Request) *message.Failure
}

// Allows reports whether the filters would also let the client of r send the request further, which
// the gateway needs to send in order to serve r.
func (r *Request) Allows(further *message.Request) bool {
	return r.Filters.Check(&Request{
		Request:  further,
		From:     r.From,
		SiteHost: message.CanonicalHost(further.Host),
	}) == nil
}

// Progress is what has happened to a request, for the usage and the logs.
type Progress struct {
	Record requestlog.Record
	// LastTry is the latest try of the request, or nil if the request has had no try.
	LastTry *exits.Try
	// Returned says that the last try asked to go back to the exit in Request.LastExit.
	Returned bool
	// FailedTries counts the tries that have failed since the last response.
	FailedTries int
	// PaidFailures counts the inspected tries that were sent at a price per request, and have got
	// no response of the site.
	PaidFailures int
	// Spent counts the tries before the relayed response that have counted against the Site's maxTries.
	Spent int
	// Responses counts the responses that an inspected request has got from the site.
	Responses int
	// Classification is the classification of the last response, or of the response that the client
	// has got.
	Classification site.Classification
	// Received is how many bytes of the last response's body had arrived when the gateway stopped
	// holding the body back from the client. It is 0 if the body was not held.
	Received int64
	// Unfinished says that the body was still arriving when the gateway stopped holding it back
	// from the client.
	Unfinished bool
	// Took is how long it was until the client got the response to an inspected request.
	Took time.Duration
}
