// Package failure has the responses that the gateway itself gives.
// docs/reference/gateway/responses.md lists their codes.
package failure

import (
	"cmp"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/message"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/issuer"
)

func of(status int, code, text string) *message.Failure {
	return &message.Failure{Status: status, Code: code, Text: text}
}

func retryLater(code, text string) *message.Failure {
	return &message.Failure{Status: http.StatusServiceUnavailable, Code: code, Text: text, RetryAfter: 2}
}

func retryAfter(d time.Duration, code, text string) *message.Failure {
	return &message.Failure{
		Status:     http.StatusServiceUnavailable,
		Code:       code,
		Text:       text,
		RetryAfter: max(int(math.Ceil(d.Seconds())), 1),
	}
}

// The responses to a client that is not admitted.
var (
	// InvalidCredentials has the status 403, because a 407 would make browsers hang.
	InvalidCredentials = of(http.StatusForbidden, gatewayapi.CodeInvalidCredentials,
		"the user name or password is wrong; get them from /v1/access, because an API token is not a gateway password")
	Overloaded         = retryLater("overloaded", "the gateway has reached --max-connections")
	OutOfFiles         = retryLater("overloaded", "the gateway has run out of open files; raise its limit (ulimit -n)")
	TooManyOfPrincipal = retryLater("overloaded", "this principal has reached --max-connections-per-principal")
	ShareUsedUp        = retryLater("overloaded", "this principal has its share of --max-connections")
	NoAuthority        = of(http.StatusBadRequest, "invalid_parameter", issuer.ErrNoAuthority.Error())
	NoIntermediate     = retryLater("not_ready", issuer.ErrNoIntermediate.Error())
)

// The responses to an inspected client for which the gateway has no memory.
var (
	NoMemoryForConnection = retryLater("overloaded",
		"the gateway has no memory for another inspected connection of this principal; raise its memory limit, or use fewer connections")
	NoMemoryForRequest = retryLater("overloaded",
		"the gateway has had no memory for this request within its wait; raise its memory limit, or send fewer requests at once")
)

// InvalidParameter says what is wrong with a key of the user name.
func InvalidParameter(key, problem string) *message.Failure {
	return of(http.StatusBadRequest, "invalid_parameter", key+" in the user name "+problem)
}

// Prohibited is the response to a request for an internal destination that is not allowed.
var Prohibited = of(http.StatusForbidden, gatewayapi.CodeDestinationProhibited,
	"add the destination to NO_PROXY if it is your own service, because it is a local or private address; "+
		"to crawl it through the proxies, list its range in --allow-destinations")

// NameProhibited takes the place of Prohibited for a name that cannot be public.
var NameProhibited = of(http.StatusForbidden, gatewayapi.CodeDestinationProhibited,
	"add the destination to NO_PROXY if it is your own service, because its name cannot be public; "+
		"to crawl it through the proxies, list its private range in --allow-destinations")

// MetadataProhibited takes the place of Prohibited for a cloud's metadata service.
var MetadataProhibited = of(http.StatusForbidden, gatewayapi.CodeDestinationProhibited,
	"the destination is a metadata service; a cloud's SDK needs its address in NO_PROXY")

// HostNotAllowed is the response to a request for a host that the client's token does not allow.
var HostNotAllowed = of(http.StatusForbidden, gatewayapi.CodeHostNotAllowed,
	"the hosts of this token do not allow the destination, the TLS server name or the Host field")

// The responses to a request that a Site does not allow.
var (
	RefusedBySite = of(http.StatusForbidden, gatewayapi.CodeRefusedBySite,
		"the Site of this host refuses this kind of request")
	RobotsDisallowed = of(http.StatusForbidden, gatewayapi.CodeRobotsDisallowed,
		"the host's robots.txt disallows this URL")
)

// RobotsUnavailable is the response to a request whose host's robots.txt rules are not known. It is
// a temporary error and not a refusal, so that crawlers try again.
var RobotsUnavailable = retryAfter(30*time.Second, "robots_unavailable",
	"the host's robots.txt could not be read because the site fails, is unreachable or blocks the request; the request was not sent")

// IsSites reports whether f says that the site cannot be reached, or does not respond properly.
func IsSites(f *message.Failure) bool {
	return slices.Contains([]*message.Failure{
		SiteUnreachable, SiteSilent, SiteReset, SiteTimeout, message.ProtocolError, message.Unroutable,
	}, f)
}

// The responses to a request whose last try has failed.
var (
	UpstreamFailed = of(http.StatusBadGateway, "upstream_failed",
		"the upstream proxy could not be reached or closed the connection")
	ViaFailed = of(http.StatusBadGateway, "upstream_failed",
		"the --via proxy could not be reached or rejected the login")
	UpstreamRefused = of(http.StatusBadGateway, gatewayapi.CodeUpstreamRefused,
		"the upstream proxy rejected its credentials or this destination, or it or the site asked for payment (402)")
	UpstreamTimeout = of(http.StatusGatewayTimeout, "upstream_timeout", "the upstream proxy did not respond in time")
	SiteUnreachable = of(http.StatusBadGateway, gatewayapi.CodeSiteUnreachable,
		"the upstream proxy cannot reach the destination")
	SiteUntrusted = of(http.StatusBadGateway, "tls_certificate_error",
		"the site's certificate is expired, is for another name or has an unknown issuer, so no request was sent; "+
			"to accept it, set insecureSkipVerify in a Site (epx create site HOST --insecure-skip-verify), or add its CA with the gateway's --site-ca-file or epx create vendor --ca-file")
	SiteHandshake = of(http.StatusBadGateway, "tls_protocol_error",
		"the TLS handshake with the site failed; mirror copies the client's handshake, and a Site with passthrough leaves it to the client")
	SiteNeedsHTTP2 = of(http.StatusBadGateway, "http2_required",
		"the site speaks only HTTP/2, which needs a client that offers it, and mirror in the user name or in a Site (epx create site HOST --mirror)")
	SiteSilent = of(http.StatusGatewayTimeout, "http_response_timeout", "the site did not respond in time")
	SiteReset  = of(http.StatusBadGateway, "connection_terminated",
		"the site or the proxy closed the connection without a response")
	SiteTimeout = of(http.StatusGatewayTimeout, "connection_timeout",
		"the upstream proxy timed out reaching the destination")
)

const codeVendorLimited = "vendor_limited"

// OfVendor returns the response that passes a vendor's error on to the client.
func OfVendor(e *proxyspec.VendorError) *message.Failure {
	switch e.Meaning {
	case proxyspec.Exhausted:
		return accountExhausted("the vendor's account is exhausted or suspended: " + e.Error())
	case proxyspec.AccountLimited, proxyspec.SiteLimited:
		return retryAfter(max(e.RetryAfter, 2*time.Second), codeVendorLimited,
			"the vendor limits the rate of requests: "+e.Error())
	case proxyspec.NoExit:
		return of(http.StatusBadGateway, "no_exit", "the vendor has no exit for this request: "+e.Error())
	case proxyspec.RequestRefused:
		return of(http.StatusBadGateway, "request_refused", "the vendor does not allow this request: "+e.Error())
	case proxyspec.LoginRejected:
		return of(UpstreamRefused.Status, UpstreamRefused.Code, "the vendor rejected the credentials: "+e.Error())
	default:
		return of(http.StatusBadGateway, "site_prohibited", "the vendor does not allow this site: "+e.Error())
	}
}

// NothingFree is the response to a request that has found no exit in time.
var NothingFree = retryLater("no_match", "every matching proxy is at capacity, in cooldown or unavailable")

var byReason = map[exits.Reason]*message.Failure{
	exits.NothingMatches: of(http.StatusServiceUnavailable, "no_match",
		"no proxy matches the selector in the user name; values are case-sensitive, and a session cannot use a vendor without IDs"),
	exits.NotReady: retryLater("not_ready",
		"the gateway cannot reach the operator, or the operator cannot reach its lease store or its API server"),
	exits.InvalidCredentials: InvalidCredentials,
	exits.HostNotAllowed:     HostNotAllowed,
	exits.TooManySessions: retryLater("overloaded",
		"this principal has reached --max-sessions; reuse session IDs or lower ttl"),
	exits.TooManyLeases: retryLater("overloaded",
		"the operator has reached --max-leases, or this principal has its share of it"),
	exits.SessionMismatch: InvalidParameter("session", "was started with a different selector; use another ID"),
	exits.SessionLost: of(http.StatusServiceUnavailable, "session_lost",
		"the proxy of this strict session is gone or in cooldown, or its vendor's exit was dropped or is too old; use another ID"),
	exits.PinUnknown: of(http.StatusServiceUnavailable, "no_match",
		"the pinned proxy does not exist, or the principal or the selector excludes it"),
	exits.PinUnavailable: retryLater("no_match", "the pinned proxy is not available"),
	exits.PricedPerRequest: of(http.StatusServiceUnavailable, "no_match",
		"the matching proxies have a price per request, which cannot be counted inside a tunnel; add inspect to the user name"),
	exits.AboveMaxTier: of(http.StatusServiceUnavailable, "no_match",
		"every matching proxy is in a higher tier than the maxTier of the host's Site"),
}

// OfRefusal explains why a request gets no exit.
func OfRefusal(r *exits.Refusal) *message.Failure {
	switch r.Reason {
	case exits.RateLimited, exits.Paused, exits.LoginLimited:
		if r.CrawlDelay > 0 {
			return retryAfter(r.RetryAfter, "rate_limited", "the Crawl-delay of "+r.CrawlDelay.String()+
				" in the host's robots.txt leaves this request no turn within its wait")
		}
		return retryAfter(r.RetryAfter, "rate_limited",
			"the site's rate limit leaves this request no turn within its wait")
	case exits.SiteDown:
		return retryAfter(r.RetryAfter, "site_unavailable",
			"the site has failed or been unreachable for longer than this request may wait; the request was not sent")
	case exits.VendorLimited:
		return retryAfter(r.RetryAfter, codeVendorLimited,
			"the vendor's own rate limit lasts for longer than this request may wait")
	case exits.OverBudget:
		return budgetExhausted(r.Budget)
	case exits.AccountExhausted:
		return accountExhausted(r.Detail)
	case exits.NothingMatches:
		if r.Detail != "" {
			return of(http.StatusServiceUnavailable, "no_match",
				"no proxy matches the selector in the user name: "+r.Detail)
		}
		return byReason[r.Reason]
	default:
		return cmp.Or(byReason[r.Reason], NothingFree)
	}
}

func accountExhausted(reason string) *message.Failure {
	return &message.Failure{
		Status:     http.StatusServiceUnavailable,
		Code:       "account_exhausted",
		Text:       reason,
		RetryAfter: 30,
	}
}

// CodeBudgetExhausted is the error code of the responses that name a Budget as their cause.
const CodeBudgetExhausted = "budget_exhausted"

func budgetExhausted(b accounting.BudgetStatus) *message.Failure {
	name := "the Budget " + b.Spec.Namespace + "/" + b.Spec.Name
	if b.Spec.Period == budget.Run {
		name = "the --budget of epx run"
	}

	switch b.State {
	case budget.Withheld:
		return retryLater(CodeBudgetExhausted, "the rest of "+name+
			" is reserved for a gateway that has stopped reporting, for at most five minutes")
	case budget.Spent:
		text := name + " is spent; it does not refill"
		if end, refills := b.Spec.Period.Refill(b.At); refills {
			text = name + " is spent; it refills at " +
				end.Format(time.RFC3339) + ", or when its limit is raised"
		}
		return &message.Failure{
			Status:     http.StatusServiceUnavailable,
			Code:       CodeBudgetExhausted,
			Text:       text,
			RetryAfter: 60,
		}
	default:
		return retryLater(CodeBudgetExhausted, "the gateway has used its part of "+
			name+", and gets no more while the operator or its lease store is unavailable")
	}
}

// Ending describes f for the log of requests.
func Ending(f *message.Failure) gatewayapi.Ending {
	return gatewayapi.Ending{Result: gatewayapi.Failed, Status: f.Status, Error: f.Code}
}
