package exits

import (
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/platforms"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/quality"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
)

// Outcome is how a try has gone.
type Outcome struct {
	Kind OutcomeKind
	// Earlier is the request's Need, including the tries that have run beside this try. It is nil
	// for Lost and BrokeOff.
	Earlier *Need
	// FromSite says that the response is certainly the site's, so that the earlier failures of the
	// request were not the site's.
	FromSite bool
	// Timing is set for Opened and Inspected.
	Timing quality.Timing
	// Summary and Fields are set for Inspected. MayBeErrorPage says that the response may be how
	// the proxy refuses a connection.
	Summary        *site.Summary
	Fields         platforms.Fields
	MayBeErrorPage bool

	// MayBeChance says that the request could simply be sent again if such proxies often fail like
	// this. Step is how far the try has got, and Sign is the sign of its failure, if it has one.
	MayBeChance bool
	Step        quality.Step
	Sign        site.Sign
	// MayBeDeadLink says that the failure or the response may be how the proxy reports a host that
	// is down.
	MayBeDeadLink bool
	// MayBeUnknownName says that a normal response may be how the proxy reports a name that it
	// cannot resolve.
	MayBeUnknownName bool
	// NeedsHTTP2 says that the site has refused the request because it was sent with HTTP/1.1.
	NeedsHTTP2 bool
	// Vendor is set for Failed if the vendor has responded with an error of its own.
	Vendor *proxyspec.VendorError
}

// OutcomeKind is the kind of an Outcome.
type OutcomeKind uint8

// The kinds.
const (
	// Relayed is a response from which nothing is learned, Inspected is any other response, and
	// Opened is a tunnel.
	Relayed OutcomeKind = iota
	Inspected
	Opened
	// Failed is a try without a usable response.
	Failed
	// Lost is a try that was overtaken, or has failed while another try goes on.
	Lost
	// BrokeOff follows Inspected if the body breaks off on its way to the client.
	BrokeOff
)

// Findings is what has come of reporting a try.
type Findings struct {
	// Assessment is set if a decision depends on it, which is after a failure or a rejection.
	Assessment
	// Setback has no Try unless the try is one.
	Setback Setback
	// SuspectsSettled says that the suspects and the untrusted tries of Need.Doubts have been
	// counted. SetbacksSettled says so of its setbacks.
	SuspectsSettled bool
	SetbacksSettled bool
	// ServesOthers is set for Outcome.MayBeDeadLink. It says that sites have recently responded
	// through the group of the proxy.
	ServesOthers bool
	// Unconfirmed is set for Outcome.MayBeUnknownName. It says that the host has never worked, and
	// that the response does not change that.
	Unconfirmed bool
	// Pool is where the connection of a rejected try belongs if that try is suspected.
	Pool transport.Pool
	// Checks must be carried out.
	Checks []*Check
}

// Report records how t has gone. End must still follow, except after BrokeOff.
func (t *Try) Report(o *Outcome) Findings {
	if o.FromSite {
		t.activity.reach.Store(reachedSite)
	}
	t.m.mu.Lock()
	defer t.m.mu.Unlock()

	r := recorder{m: t.m, t: t, outcome: *o, now: t.m.o.Clock.Now()}
	r.record()

	// The client can have the response before t ends. If it counted only then, it would vouch for
	// the proxy against the failures of the client's next requests.
	t.m.noteDataLocked(t, r.now)
	return r.found
}
