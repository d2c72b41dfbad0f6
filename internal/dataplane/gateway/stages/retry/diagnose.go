package retry

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
)

var vendorBlame = map[proxyspec.Meaning]exits.Blame{
	proxyspec.Exhausted:      exits.BlameProxy,
	proxyspec.LoginRejected:  exits.BlameProxy,
	proxyspec.RequestRefused: exits.BlameRequest,
	proxyspec.NoExit:         exits.BlameID,
	proxyspec.SiteProhibited: exits.BlameProhibition,
	proxyspec.AccountLimited: exits.BlameLimit,
	proxyspec.SiteLimited:    exits.BlameLimit,
}

// diagnosis is what a failed try means for its request.
type diagnosis struct {
	cause *message.Failure
	blame exits.Blame
	// sent says that the site may have received the request.
	sent bool
	// repeatable says that the request may be sent again even if the site has received it.
	repeatable bool
	// spent says that the request has been sent as often as its Site allows.
	spent bool
	// late says that too little time is left for another try.
	late bool
	// unreachable says that the site may have turned the try's connection away: the connection
	// could not be opened, or was reset. It is set only for an inspected request that has no
	// session and is not BestEffort.
	unreachable bool
}

// mayCountAtSite reports whether the site may have got the request, or may have turned its
// connection away.
func (d *diagnosis) mayCountAtSite() bool { return d.sent || d.unreachable }

// isFinal reports whether a retry is ruled out because the site may have received the request, and
// the request must not be sent twice.
func (d *diagnosis) isFinal() bool { return d.sent && !d.repeatable }

// mayBeForged reports whether the try has met a bad certificate at a site that has worked.
func (e *Event) mayBeForged() bool { return e.blame == exits.BlameCertificate && e.SiteHasWorked }

// assess sets the diagnosis of the failed try e.
func (s *State) assess(e *Event) {
	isSafePlain := s.Repeat == IfUnanswered && !s.inspected()
	e.sent = e.Fault.Progress >= transport.Sent
	e.repeatable = e.Fault.Progress != transport.Answered && (s.Repeat == Always || isSafePlain)
	e.late = s.failures.deadline.Sub(e.Now) < s.DialTimeout/3

	e.cause, e.blame = diagnose(e, s.inspected())
	if e.blame == exits.BlameRoute && e.repeatable {
		// Only a repeatable request is treated as not sent. Any other request may have reached the
		// site, because a site can imitate the proxy's error response.
		e.sent = false
	}
}

// diagnose returns the error that explains a failed try to the client, and says who is to blame for
// the failure.
func diagnose(e *Event, inspected bool) (*message.Failure, exits.Blame) {
	f := &e.Fault
	switch {
	case e.Aborted != nil:
		return e.Aborted, exits.BlameNobody
	case f.Cause == transport.BadRequestBody:
		return message.BadBody, exits.BlameNobody
	case f.Cause == transport.Withheld:
		return failure.NothingFree, exits.BlameNobody
	case e.Cut:
		return failure.UpstreamFailed, exits.BlameNobody
	}

	switch f.Cause {
	case transport.Explained:
		return failure.OfVendor(f.Vendor), vendorBlame[f.Vendor.Meaning]
	case transport.ViaFailed:
		return failure.ViaFailed, exits.BlameNobody
	case transport.OutOfFiles:
		return failure.OutOfFiles, exits.BlameNobody
	case transport.Unprocessed:
		return message.Unprocessed, exits.BlameNobody
	case transport.NeedsHTTP1:
		return message.NeedsHTTP1, exits.BlameNobody
	case transport.Untrusted:
		return failure.SiteUntrusted, exits.BlameCertificate
	case transport.NeedsHTTP2:
		return failure.SiteNeedsHTTP2, exits.BlameSite
	case transport.HandshakeTimedOut:
		return failure.SiteSilent, exits.BlameUnclear
	case transport.HandshakeFailed:
		return failure.SiteHandshake, exits.BlameUnclear
	case transport.Rejected:
		if e.sent && !e.repeatable {
			// The rejection may be a 402 from the site itself, so the proxy is only suspected.
			return failure.UpstreamRefused, exits.BlameSuspected
		}
		return failure.UpstreamRefused, exits.BlameProxy
	case transport.TunnelRefused:
		return ofRefusedTunnel(f.Status), exits.BlameUnclear
	case transport.Unroutable:
		return message.Unroutable, exits.BlameRoute
	case transport.TimedOut:
		return diagnoseTimeout(e, inspected)
	case transport.Garbled:
		if e.sent {
			return message.ProtocolError, exits.BlameSite
		}
		return message.ProtocolError, exits.BlameProxy
	default:
		return diagnoseClose(e, inspected)
	}
}

func ofRefusedTunnel(status int) *message.Failure {
	switch {
	case status == http.StatusGatewayTimeout:
		return failure.SiteTimeout
	case status >= http.StatusInternalServerError:
		return failure.SiteUnreachable
	}
	return failure.UpstreamRefused
}

func diagnoseTimeout(e *Event, inspected bool) (*message.Failure, exits.Blame) {
	switch {
	case e.sent && inspected:
		return failure.SiteSilent, exits.BlameUnclear
	case e.Fault.Progress >= transport.Connected:
		return failure.UpstreamTimeout, exits.BlameSuspected
	}
	return failure.UpstreamTimeout, exits.BlameProxy
}

func diagnoseClose(e *Event, inspected bool) (*message.Failure, exits.Blame) {
	switch {
	case e.Fault.ClosedWhileIdle():
		return failure.UpstreamFailed, exits.BlameNobody
	case e.sent && inspected: // Some sites block clients by resetting the connection.
		return failure.SiteReset, exits.BlameUnclear
	case e.sent && e.Fault.SOCKS:
		return failure.UpstreamFailed, exits.BlameSite
	case e.sent:
		return failure.UpstreamFailed, exits.BlameSuspected
	}
	return failure.UpstreamFailed, exits.BlameProxy
}
