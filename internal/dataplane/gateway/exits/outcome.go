package exits

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/quality"
)

// Outcome is how a try has gone.
type Outcome struct {
	Kind OutcomeKind
	// FromSite says that the response is certainly the site's, so that the earlier failures of the
	// request were not the site's.
	FromSite bool
	// Timing is set for Opened and Inspected.
	Timing quality.Timing
	// Summary describes the response. It is set for the kind Inspected.
	Summary *site.Summary
	// Fields has the response's header fields from which package platforms recognizes a hosting
	// platform. It is set for the kind Inspected.
	Fields judgement.PlatformFields
	// MayBeErrorPage says that the response may be the proxy's own page for a refused connection.
	MayBeErrorPage bool

	// MayBeChance says that the failure may be a random fault of the proxy. If proxies of its group
	// often fail in this way, the request can simply be sent again.
	MayBeChance bool
	// Step is how far the try has got.
	Step quality.Step
	// Status is the HTTP status of the response, which can be the proxy's refusal of a tunnel, or 0.
	Status int
	// Sign is the kind of the try's failure, if it has one.
	Sign site.Sign
	// MayBeDeadLink says that the failure or the response may be how the proxy reports a host that
	// is down.
	MayBeDeadLink bool
	// MayBeUnknownName says that a normal response may be how the proxy reports a name that it
	// cannot resolve.
	MayBeUnknownName bool
	// RefusedTunnel says that the proxy has declined to open a tunnel, without blaming the site.
	RefusedTunnel bool
	// NeedsHTTP2 says that the site has refused the request because it was sent with HTTP/1.1.
	NeedsHTTP2 bool
	// Vendor is set for Failed if the vendor has responded with an error of its own.
	Vendor *proxyspec.VendorError
}

// OutcomeKind is the kind of an Outcome.
type OutcomeKind uint8

// The values of OutcomeKind say whether a try has got a response, has opened a tunnel or has failed.
const (
	// Relayed is a response from which the gateway learns nothing about the site, because its
	// request is not inspected or is pinned to one proxy.
	Relayed OutcomeKind = iota
	// Inspected is a response from which the gateway learns about the site.
	Inspected
	// Opened is a tunnel that has been opened.
	Opened
	// Failed is a try without a usable response.
	Failed
	// Lost is a try that another try of the same request has overtaken, or that has failed while
	// the other try goes on.
	Lost
	// BrokeOff follows Inspected if the body breaks off on its way to the client.
	BrokeOff
)

// Findings is the result of Try.Report.
type Findings struct {
	// Assessment is set if a decision depends on it, which is after a failure or a rejection.
	Assessment
	// Ordinary says that the failure is within the usual failure rate of the proxy's group.
	Ordinary bool
	// ServesOthers says that sites have recently responded through the proxy's group. It is set
	// only for a try whose host may be down (Outcome.MayBeDeadLink).
	ServesOthers bool
	// ForbidsHost says that the proxy's group has begun to forbid the request's host and port, while
	// it opens tunnels to others. It is set only after Outcome.RefusedTunnel, and only for a crawler
	// of several sites.
	ForbidsHost bool
	// Unconfirmed says that the response may be the proxy's own page for an unknown host name
	// (Outcome.MayBeUnknownName), and that the host has never worked. The response then does not
	// count as proof that the host works.
	Unconfirmed bool
	// Pool is the connection pool in which the connection of a rejected try must be kept if the
	// try's exit is then suspected.
	Pool transport.Pool
	// Checks has the checks that have begun. The caller must send their control requests, which
	// test an exit.
	Checks []*Check
}

// Report records how t has gone. End must still follow, except after BrokeOff.
func (t *Try) Report(o *Outcome) Findings {
	if o.FromSite {
		t.activity.reach.Store(reachedSite)
	}
	t.m.mu.Lock()
	defer t.m.mu.Unlock()

	t.status = o.Status
	r := recorder{m: t.m, t: t, outcome: *o, now: t.m.o.Clock.Now()}
	r.record()

	// Record the response now, because the client can have it before t ends. If it were recorded
	// only at the end of t, it would count as proof that the proxy works even after the client's
	// next requests had failed.
	t.m.noteDataLocked(t, r.now)
	return r.found
}
