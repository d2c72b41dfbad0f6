package gateway

import (
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/issuer"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/proxyspec"
)

type failure = forwardproxy.Failure

func fail(status int, code, text string) *failure {
	return &failure{Status: status, Code: code, Text: text}
}

func retryLater(code, text string) *failure {
	return &failure{Status: http.StatusServiceUnavailable, Code: code, Text: text, RetryAfter: 2}
}

// Overloaded is the response to a connection beyond the gateway's limit.
var Overloaded = retryLater("overloaded", "the gateway has reached --max-connections")

var (
	// A 407 for a wrong password would make browsers hang.
	invalidCredentials = fail(http.StatusForbidden, "invalid_credentials", "the user name or password is wrong; get them from /v1/access, because an API token is not a gateway password")
	prohibited         = fail(http.StatusForbidden, "destination_prohibited", "the destination is a local or private address that --allow-destinations does not allow")
	notReady           = retryLater("not_ready", "the gateway cannot reach the operator, or the operator cannot reach its lease store")
	tooManyOfPrincipal = retryLater("overloaded", "this principal has reached --max-connections-per-principal")
	shareUsedUp        = retryLater("overloaded", "this principal has its share of --max-connections")
	tooManySessions    = retryLater("overloaded", "this principal has reached --max-sessions; reuse session IDs or lower ttl")
	nothingFree        = retryLater("no_match", "every matching proxy is at capacity, in cooldown or unavailable")
	aboveMaxTier       = fail(http.StatusServiceUnavailable, "no_match", "every matching proxy is in a higher tier than the maxTier of the host's Site")
	pinUnknown         = fail(http.StatusServiceUnavailable, "no_match", "the pinned proxy does not exist, or the principal or the selector excludes it")
	pinUnavailable     = retryLater("no_match", "the pinned proxy is not available")
	sessionMismatch    = invalidParameter("session", "was started with a different selector; use another ID")

	noAuthority    = fail(http.StatusBadRequest, "invalid_parameter", issuer.ErrNoAuthority.Error())
	noIntermediate = retryLater("not_ready", issuer.ErrNoIntermediate.Error())

	refusals = map[gatewayapi.Refusal]*failure{
		gatewayapi.NothingMatches:  fail(http.StatusServiceUnavailable, "no_match", "no proxy matches the selector in the user name; values are case-sensitive, and a session cannot use a vendor without IDs"),
		gatewayapi.SessionMismatch: sessionMismatch,
		gatewayapi.SessionLost:     fail(http.StatusServiceUnavailable, "session_lost", "the proxy of this strict session is gone or in cooldown, or its vendor's exit was dropped or is too old; use another ID"),
		gatewayapi.Overloaded:      retryLater("overloaded", "the operator has reached --max-leases, or this principal has its share of it"),
	}

	upstreamFailed  = fail(http.StatusBadGateway, "upstream_failed", "the upstream proxy could not be reached or closed the connection")
	upstreamRefused = fail(http.StatusBadGateway, "upstream_refused", "the upstream proxy rejected its credentials or this destination, or it or the site asked for payment (402)")
	upstreamTimeout = fail(http.StatusGatewayTimeout, "upstream_timeout", "the upstream proxy did not respond in time")
	siteUnreachable = fail(http.StatusBadGateway, "destination_unavailable", "the upstream proxy cannot reach the destination")
	siteUntrusted   = fail(http.StatusBadGateway, "tls_certificate_error", "the site's certificate is expired, is for another name, or does not lead to a public root or to the gateway's --site-ca-file; no request was sent")
	siteHandshake   = fail(http.StatusBadGateway, "tls_protocol_error", "the TLS handshake with the site failed; a Site with passthrough leaves the handshake to the client")
	siteSilent      = fail(http.StatusGatewayTimeout, "http_response_timeout", "the site did not respond in time")
	siteReset       = fail(http.StatusBadGateway, "connection_terminated", "the site or the proxy closed the connection without a response")
	siteTimeout     = fail(http.StatusGatewayTimeout, "connection_timeout", "the upstream proxy timed out reaching the destination")
)

func invalidParameter(key, problem string) *failure {
	return fail(http.StatusBadRequest, "invalid_parameter", key+" in the user name "+problem)
}

func accountExhausted(reason string) *failure {
	return &failure{Status: http.StatusServiceUnavailable, Code: "account_exhausted", Text: reason, RetryAfter: 30}
}

const codeBudgetExhausted = "budget_exhausted"

func budgetExhausted(p *purse, now time.Time) *failure {
	name := p.Spec.Namespace + "/" + p.Spec.Name
	state := p.State(now)
	if state == budget.Withheld {
		return retryLater(codeBudgetExhausted, "the rest of the Budget "+name+" is reserved for a gateway that has stopped reporting, for at most five minutes")
	}
	if state != budget.Spent {
		return retryLater(codeBudgetExhausted, "the gateway has used its part of the Budget "+name+", and gets no more while the operator or its lease store is unavailable")
	}
	_, end := p.Spec.Period.Around(now)
	text := "the Budget " + name + " is spent; it refills at " + end.Format(time.RFC3339) + ", or when its limit is raised"
	return &failure{Status: http.StatusServiceUnavailable, Code: codeBudgetExhausted, Text: text, RetryAfter: 60}
}

// vendorFailure passes on what a vendor has said, and assigns the blame.
func vendorFailure(e *proxyspec.VendorError) (*failure, blame) {
	switch e.Meaning {
	case proxyspec.Exhausted:
		return accountExhausted("the vendor's account is exhausted: " + e.Error()), blameProxy
	case proxyspec.NoExit:
		return fail(http.StatusBadGateway, "no_exit", "the vendor has no exit for this request: "+e.Error()), blameExit
	default:
		return fail(http.StatusBadGateway, "site_prohibited", "the vendor does not allow this site: "+e.Error()), blameProhibition
	}
}
