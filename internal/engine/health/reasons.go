package health

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"unicode/utf8"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/errno"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/openfiles"
)

// MaxMessageBytes bounds the message of a Result.
const MaxMessageBytes = 512

// failure is why a probe failed. Its message uses only fixed texts and values from the spec. It never
// quotes an error or a proxy's response, because their socket addresses, times and request IDs change
// with each probe. The exception is a vendor's own error, whose text says what the user must change.
type failure struct {
	reason        string
	message       string
	targetRefused bool
	atProxy       bool
	inconclusive  bool
	outOfSockets  bool
	// loginAdvice follows message, and says how to correct the credentials. It is set only if reason
	// is ProxyAuthFailed.
	loginAdvice string
	// loginGot407 says that the proxy has responded with 407 although it was sent credentials.
	loginGot407 bool
	// words quotes the proxy's error response. It is empty unless ProberOptions.QuotesRefusals is set.
	words string
	// atVia says that ProberOptions.Via, the proxy through which all other proxies are reached, has
	// failed.
	atVia bool
	// everyExit says that the vendor would respond in the same way for any other exit.
	everyExit bool
	// proxyForbids says that the proxy itself has responded with 403.
	proxyForbids bool
	// unpaid says that the proxy asks for payment.
	unpaid bool
	// dialErr is the error of connecting to the proxy, or nil.
	dialErr error
	// unexpectedStatus is the status of the response, if that is the failure.
	unexpectedStatus int
}

// text returns the message with its advice.
func (f *failure) text() string { return joinClauses(f.message, f.loginAdvice) }

// joinClauses puts a semicolon between a and b, unless one of them is empty.
func joinClauses(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "; " + b
}

// stage is the step of a probe that failed. It determines the reason in the Healthy condition,
// except for timeouts.
type stage string

const (
	stageDial    stage = "connecting to the proxy"
	stageConnect stage = "asking the proxy for a tunnel"
	stageTLS     stage = "setting up TLS inside the tunnel"
	stageRequest stage = "sending the request"
	stageAnswer  stage = "waiting for the response"
	stageBody    stage = "reading the body"
)

func interrupted() *failure {
	return &failure{reason: v1alpha1.ReasonTimeout, message: "the probe was interrupted", inconclusive: true}
}

func timedOut(s stage) *failure {
	return &failure{reason: v1alpha1.ReasonTimeout, message: "timed out while " + string(s)}
}

func isTimeout(err error) bool {
	var n net.Error
	return errors.Is(err, os.ErrDeadlineExceeded) || errors.Is(err, context.DeadlineExceeded) ||
		(errors.As(err, &n) && n.Timeout())
}

func dialFailure(parent context.Context, e fleet.Endpoint, err error) *failure {
	f := &failure{reason: v1alpha1.ReasonDialFailed}
	var refused *upstream.PolicyError
	var handshake *upstream.TLSError
	var dns *net.DNSError
	var behindVia *upstream.BehindViaError
	switch {
	case parent.Err() != nil:
		return interrupted()
	case errors.As(err, &refused):
		f.reason, f.message = v1alpha1.ReasonProxyRefused, refused.Error()
		return f
	case errors.As(err, new(*upstream.ViaError)):
		return &failure{reason: f.reason, message: err.Error(), atVia: true, inconclusive: true}
	case errors.As(err, &behindVia) && behindVia.TimedOut:
		return &failure{reason: v1alpha1.ReasonTimeout, message: err.Error()}
	case errors.As(err, &behindVia):
		return &failure{reason: f.reason, message: err.Error()}
	case errors.As(err, &handshake):
		return proxyTLSFailure(handshake.Err)
	case openfiles.AreExhausted(err), slices.Contains([]syscall.Errno{syscall.ENOBUFS, syscall.ENOMEM}, errno.Of(err)):
		f.message = "this process has run out of sockets; raise its limit on open files (ulimit -n)"
		f.inconclusive, f.outOfSockets = true, true
		return f
	case isTimeout(err):
		return timedOut(stageDial)
	case errors.As(err, &dns) && dns.IsNotFound:
		f.message = "no such host"
	case errors.As(err, &dns):
		f.message = "the host name cannot be resolved"
	default:
		f.message = networkMessage(err)
	}

	f.message = fmt.Sprintf("cannot connect to %s: %s", e.Address(), f.message)
	return f
}

func networkMessage(err error) string {
	switch errno.Of(err) { //nolint:exhaustive // other codes have no message
	case syscall.ECONNREFUSED:
		return "connection refused"
	case syscall.ENETUNREACH, syscall.EADDRNOTAVAIL, syscall.EAFNOSUPPORT:
		return "network unreachable"
	case syscall.EHOSTUNREACH, syscall.EHOSTDOWN:
		return "host unreachable"
	case syscall.EPERM, syscall.EACCES:
		return "not permitted on this host"
	case syscall.ECONNRESET, syscall.EPIPE:
		return "connection reset"
	}

	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return "connection closed"
	}
	return ""
}

func responseFailure(s stage, err error) *failure {
	if isTimeout(err) {
		return timedOut(s)
	}

	f := &failure{reason: v1alpha1.ReasonBadResponse}
	switch message := networkMessage(err); {
	case errors.Is(err, errReadLimit), errors.Is(err, http1.ErrTooLarge):
		f.message = "the header is larger than 64 KiB"
	case errors.Is(err, upstream.ErrInterim):
		f.message = "too many 1xx responses"
	case message != "":
		f.message = message
	default:
		f.message = "the response is not valid HTTP/1.1"
	}

	f.message += " while " + string(s)
	return f
}

// firstResponseFailure is like responseFailure, for the proxy's first response. It adds a hint that
// the port may be a SOCKS or TLS port, because vendors list those ports next to the HTTP one. Such
// a server closes the connection or sends something other than HTTP.
func firstResponseFailure(s stage, err error) *failure {
	f := responseFailure(s, err)
	if f.reason == v1alpha1.ReasonBadResponse && !errors.Is(err, errReadLimit) &&
		!errors.Is(err, http1.ErrTooLarge) && !errors.Is(err, upstream.ErrInterim) {
		f.message += "; if this is a SOCKS or TLS port, use the scheme socks5 or https, as in socks5://host:port"
	}
	return f
}

func tlsFailure(host string, err error) *failure {
	if isTimeout(err) {
		return timedOut(stageTLS)
	}

	f := &failure{reason: v1alpha1.ReasonTLSFailed}
	var (
		name    x509.HostnameError
		unknown x509.UnknownAuthorityError
		invalid x509.CertificateInvalidError
		roots   x509.SystemRootsError
		record  tls.RecordHeaderError
		remote  *net.OpError
	)

	switch {
	case errors.As(err, &name):
		f.message = "the certificate is not valid for " + host
	case errors.As(err, &unknown):
		f.message = "the certificate is signed by an unknown authority"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		f.message = "the certificate has expired or is not valid yet"
	case errors.As(err, &invalid):
		f.message = "the certificate is not valid"
	case errors.As(err, &roots):
		f.message = "the operator has no certificate authorities to verify with"
	case errors.As(err, &record):
		f.message = "the server behind the tunnel did not respond with TLS"
	case errors.As(err, &remote) && remote.Op == "remote error":
		// The text of a TLS alert comes from a fixed list, so the message may quote it.
		f.message = "the target rejected the TLS handshake: " + remote.Err.Error()
	default:
		f.message = networkMessage(err)
		if f.message == "" {
			f.message = "handshake failed"
		}
		f.message += " while " + string(stageTLS)
	}
	return f
}

// proxyTLSFailure describes a failed handshake with the proxy itself.
func proxyTLSFailure(err error) *failure {
	f := &failure{reason: v1alpha1.ReasonTLSFailed}
	var invalid *tls.CertificateVerificationError
	switch {
	case isTimeout(err): // A proxy without TLS may be waiting for an HTTP request line.
		f.reason = v1alpha1.ReasonTimeout
		f.message = "timed out in the TLS handshake with the proxy; use the scheme https only for a port that speaks TLS itself"
	case errors.Is(err, upstream.ErrOtherCertificate):
		f.message = "the proxy's certificate is not the one from spec.tls"
	case errors.Is(err, upstream.ErrNoCertificate):
		f.message = "spec.endpoint.tls.caBundle contains no PEM certificate"
	case errors.As(err, &invalid):
		f.message = "the proxy's certificate is not accepted: " +
			tlsFailure("this endpoint", err).message + "; check spec.endpoint.tls"
	default:
		f.message = "the TLS handshake with the proxy failed; use the scheme https only for a port that speaks TLS itself"
	}
	return f
}

func tunnelFailure(via *proxyspec.Proxy, err error) *failure {
	var refused *upstream.RefusedError
	var explained *proxyspec.VendorError
	switch {
	case errors.As(err, &explained):
		return vendorFailure(explained)
	case errors.Is(err, upstream.ErrEmptyPassword):
		return &failure{
			reason:      v1alpha1.ReasonProxyAuthFailed,
			message:     "the SOCKS5 proxy rejected a login with an empty password",
			loginAdvice: adviceCheckLogin,
		}
	case errors.Is(err, upstream.ErrAuth):
		return proxyAuthFailure(via)
	case errors.Is(err, upstream.ErrTooLong):
		return &failure{
			reason:  v1alpha1.ReasonProxyAuthFailed,
			message: "SOCKS5 allows at most 255 bytes each for the user name and the password",
		}
	case errors.As(err, &refused) && refused.Reply != "":
		return &failure{
			reason:  v1alpha1.ReasonProxyRefused,
			message: "the SOCKS5 proxy rejected the connection: " + refused.Reply,
		}
	case errors.As(err, &refused):
		return &failure{
			reason:       v1alpha1.ReasonProxyRefused,
			message:      "the proxy rejected CONNECT with " + statusText(refused.Status) + accountHint(refused.Status),
			proxyForbids: refused.Status == http.StatusForbidden, unpaid: refused.Status == http.StatusPaymentRequired,
		}
	case via.Scheme != proxyspec.SOCKS5:
		return firstResponseFailure(stageConnect, err)
	case isTimeout(err): // an HTTP proxy takes the SOCKS5 greeting for an unfinished line
		return &failure{
			reason:  v1alpha1.ReasonTimeout,
			message: "timed out while waiting for a SOCKS5 response; check that the port is a SOCKS5 port",
		}
	}

	return &failure{
		reason:  v1alpha1.ReasonBadResponse,
		message: "the proxy did not complete the SOCKS5 handshake; check that the port is a SOCKS5 port",
	}
}

// The advice for credentials that are missing, and for credentials that were rejected.
const (
	adviceAddLogin   = "add them to its entry in the list, or set spec.auth"
	adviceCheckLogin = "check its entry in the list, or the spec.auth Secret"
)

func proxyAuthFailure(via *proxyspec.Proxy) *failure {
	f := &failure{reason: v1alpha1.ReasonProxyAuthFailed}
	switch socks := via.Scheme == proxyspec.SOCKS5; {
	case socks && via.Username == "":
		f.message, f.loginAdvice = "the SOCKS5 proxy requires credentials", adviceAddLogin
	case socks:
		f.message, f.loginAdvice = "the SOCKS5 proxy rejected the credentials", adviceCheckLogin
	case via.Username == "":
		f.message, f.loginAdvice = "the proxy requires credentials (407)", adviceAddLogin
	default:
		f.message, f.loginAdvice = "the proxy rejected the credentials (407)", adviceCheckLogin
		f.loginGot407 = true
	}
	return f
}

func statusFailure(status, want int, inTunnel bool) *failure {
	wanted := "any 2xx"
	if want != 0 {
		wanted = statusText(want)
	}

	f := &failure{
		reason:  v1alpha1.ReasonUnexpectedStatus,
		message: fmt.Sprintf("%s, expected %s", answered(status), wanted),

		unexpectedStatus: status,
	}
	switch status {
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusTooManyRequests:
		// Outside a tunnel, the status may come from the proxy itself, so only a status inside a
		// tunnel counts as the target's refusal.
		f.targetRefused = inTunnel
	}

	if !inTunnel {
		f.message += accountHint(status)
		f.unpaid = status == http.StatusPaymentRequired
	}
	if !inTunnel && status == http.StatusMethodNotAllowed {
		f.message += "; the proxy may accept only CONNECT, so probe it with an https:// URL"
	}
	return f
}

// accountHint returns advice about the proxy account for a status that the proxy itself may have
// sent, or "".
func accountHint(status int) string {
	switch status {
	case http.StatusUnauthorized: // Tinyproxy rejects a wrong password with 401 instead of 407.
		return "; the proxy's credentials may be wrong"
	case http.StatusPaymentRequired:
		return "; the account may have no traffic or credit left"
	}
	return ""
}

func answered(status int) string { return "the probe returned " + statusText(status) }

func statusText(status int) string {
	if text := http.StatusText(status); text != "" {
		return fmt.Sprintf("%d %s", status, text)
	}
	return fmt.Sprint(status)
}

// clean makes s valid UTF-8 without control characters, and truncates it at a rune boundary.
func clean(s string) string {
	s = strings.Map(func(r rune) rune {
		if r < ' ' || r == 0x7f {
			return ' '
		}
		return r
	}, strings.ToValidUTF8(s, "\uFFFD"))
	if len(s) <= MaxMessageBytes {
		return s
	}

	cut := MaxMessageBytes
	for !utf8.RuneStart(s[cut]) {
		cut--
	}
	return s[:cut]
}
