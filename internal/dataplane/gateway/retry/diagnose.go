package retry

import (
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/transport"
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

// diagnose returns the error that explains a failed try to the client, and says who is to blame for
// the failure.
func diagnose(t *failedTry, inspected bool) (*message.Failure, exits.Blame) {
	f := &t.Fault
	switch {
	case t.Aborted != nil:
		return t.Aborted, exits.BlameNobody
	case f.Cause == transport.BadRequestBody:
		return message.BadBody, exits.BlameNobody
	case f.Cause == transport.Withheld:
		return failure.NothingFree, exits.BlameNobody
	case t.Cut:
		return failure.UpstreamFailed, exits.BlameNobody
	}

	switch f.Cause {
	case transport.Explained:
		return failure.OfVendor(f.Vendor), vendorBlame[f.Vendor.Meaning]
	case transport.ViaFailed:
		return failure.ViaFailed, exits.BlameNobody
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
		if t.sent && !t.repeatable {
			// The rejection may be a 402 from the site itself, so the proxy is only suspected.
			return failure.UpstreamRefused, exits.BlameSuspected
		}
		return failure.UpstreamRefused, exits.BlameProxy
	case transport.TunnelRefused:
		return ofRefusedTunnel(f.Status), exits.BlameUnclear
	case transport.Unroutable:
		return message.Unroutable, exits.BlameRoute
	case transport.TimedOut:
		return diagnoseTimeout(t, inspected)
	case transport.Garbled:
		if t.sent {
			return message.ProtocolError, exits.BlameSite
		}
		return message.ProtocolError, exits.BlameProxy
	default:
		return diagnoseClose(t, inspected)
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

func diagnoseTimeout(t *failedTry, inspected bool) (*message.Failure, exits.Blame) {
	switch {
	case t.sent && inspected:
		return failure.SiteSilent, exits.BlameUnclear
	case t.Fault.Progress >= transport.Connected:
		return failure.UpstreamTimeout, exits.BlameSuspected
	}
	return failure.UpstreamTimeout, exits.BlameProxy
}

func diagnoseClose(t *failedTry, inspected bool) (*message.Failure, exits.Blame) {
	switch {
	case t.Fault.Reused:
		return failure.UpstreamFailed, exits.BlameNobody
	case t.sent && inspected: // Some sites block clients by resetting the connection.
		return failure.SiteReset, exits.BlameUnclear
	case t.sent && t.Fault.SOCKS:
		return failure.UpstreamFailed, exits.BlameSite
	case t.sent:
		return failure.UpstreamFailed, exits.BlameSuspected
	}
	return failure.UpstreamFailed, exits.BlameProxy
}
