package gateway

import (
	"crypto/tls"
	"errors"
	"net/http"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/proxyspec"
)

const (
	// maxTries bounds the proxies that may fail one request, and also the tries that the gateway itself cuts.
	maxTries = 3
	// maxUnserved bounds the IDs that one request tries although their vendor has no exit for them.
	maxUnserved = 5
	// triesTimeouts is how many dial timeouts all tries of one request may take together.
	triesTimeouts = 2
)

// setback describes a failed try and the request that it was for.
type setback struct {
	// Attempt.Sent is false unless a plain request was sent.
	forwardproxy.Attempt
	// connected says that the proxy had accepted the connection, and reused that it had carried an earlier request.
	connected, reused bool
	// cut says that the gateway has ended the try, because of a ban, a verdict or the end of a session.
	cut bool
	// socks says that the proxy speaks SOCKS5, so that whatever comes through the connection is from the site.
	socks bool

	// tunnel says that the try had to open a tunnel. inspected says that it was for an inspected request.
	tunnel, inspected, session, strict bool
	// spent says that the inspected request has been sent as often as its Site allows.
	spent bool
	// failures counts the outlets that have failed the request before, cuts its earlier tries that were cut, and unserved those for
	// which a vendor had no exit.
	failures, cuts, unserved int
	// late says that too little time is left for another try, and abandoned that the client has left.
	late, abandoned bool
	// pinned says that the request must be tried only once.
	pinned bool
}

// blame says who has caused a setback.
type blame uint8

const (
	// blameNobody is for an idle connection that was closed as it was reused, and for a try that was cut.
	blameNobody blame = iota
	blameSite
	// blameUnclear is for a proxy that says that it cannot or will not reach the site. It counts against the proxy only if another one
	// then reaches the site.
	blameUnclear
	// blameSuspected is the same, but the proxy is also avoided and probed at once. A slow site and a frozen proxy look alike.
	blameSuspected
	blameProxy
	// blameExit is for an ID that its vendor cannot serve, and blameProhibition for a site that the vendor does not allow.
	blameExit
	blameProhibition
)

// certain reports whether the setback is known not to be the site's.
func (b blame) certain() bool { return b == blameProxy || b == blameExit || b == blameProhibition }

// remedy is what follows a setback.
type remedy uint8

const (
	giveUp remedy = iota
	// startOver tries again over a new connection, through any proxy that suits.
	startOver
	// tryAnother tries another proxy, and moves the session to it if there is one.
	tryAnother
	// scoutFirst looks for another proxy that reaches the site, and moves the session only if there is one. A site that is down
	// therefore moves no session.
	scoutFirst
)

// verdict is the decision about a setback.
type verdict struct {
	// response is what the client gets if no later try succeeds.
	response *failure
	blame    blame
	remedy   remedy
	// patient says that the next try may wait for an exit, because nothing suggests that the site is down.
	patient bool
}

// judge decides what follows from a failed try. All rules for retries are here.
func judge(s setback) verdict {
	response, cause := diagnose(s)
	broke := response == siteReset || response == siteHandshake
	v := verdict{response: response, blame: cause, patient: s.inspected && (broke || cause == blameProxy || cause == blameNobody)}
	switch {
	case s.abandoned, s.pinned && cause != blameNobody, s.Sent && !s.Repeatable, cause == blameSite:
		v.remedy = giveUp
	case cause == blameNobody:
		if s.cuts+1 < maxTries {
			v.remedy = startOver
		}
	case cause == blameExit && s.unserved+1 < maxUnserved && !s.late:
		v.remedy = startOver
	case response == siteReset && s.session && !s.spent:
		// A new connection through the same exit shows whether the proxy has died, and then moves the session.
		v.blame = blameNobody
		v.remedy = startOver
	case s.inspected && s.Sent && !cause.certain():
		if !s.spent && !s.session {
			v.remedy = tryAnother
		}
	case s.failures+1 >= maxTries, s.late, s.session && s.strict:
		v.remedy = giveUp
	case !s.session, cause.certain():
		v.remedy = tryAnother
	case s.tunnel:
		v.remedy = scoutFirst
	}
	return v
}

// diagnose explains a setback to the client, and assigns the blame.
func diagnose(s setback) (*failure, blame) {
	refused, isRefused := errors.AsType[*upstream.RefusedError](s.Err)
	rejected := errors.Is(s.Err, forwardproxy.ErrProxyRejected)
	timeout := forwardproxy.IsTimeout(s.Err)
	garbled := forwardproxy.Classify(s.Err) == forwardproxy.ProtocolError
	_, handshake := errors.AsType[*handshakeError](s.Err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](s.Err)
	explained, isExplained := errors.AsType[*proxyspec.VendorError](s.Err)
	switch {
	case s.cut:
		return upstreamFailed, blameNobody
	case isExplained:
		return vendorFailure(explained)
	case handshake && untrusted:
		return siteUntrusted, blameSite
	case timeout && (handshake || s.inspected && s.Sent):
		return siteSilent, blameUnclear
	case handshake:
		return siteHandshake, blameUnclear
	case errors.Is(s.Err, upstream.ErrAuth), isRefused && refused.Busy, rejected && s.Repeatable:
		return upstreamRefused, blameProxy
	case rejected: // the site may have sent a 402
		return upstreamRefused, blameSuspected
	case isRefused && refused.Status == http.StatusGatewayTimeout:
		return siteTimeout, blameUnclear
	case isRefused && refused.Status >= http.StatusInternalServerError:
		return siteUnreachable, blameUnclear
	case isRefused:
		return upstreamRefused, blameUnclear
	case timeout && s.connected:
		return upstreamTimeout, blameSuspected
	case timeout:
		return upstreamTimeout, blameProxy
	case garbled && s.Sent:
		return forwardproxy.ProtocolError, blameSite
	case garbled:
		return forwardproxy.ProtocolError, blameProxy
	case s.reused:
		return upstreamFailed, blameNobody
	case s.Sent && s.inspected: // some sites block by a reset
		return siteReset, blameUnclear
	case s.Sent && s.socks:
		return upstreamFailed, blameSite
	case s.Sent:
		return upstreamFailed, blameSuspected
	}
	return upstreamFailed, blameProxy
}
