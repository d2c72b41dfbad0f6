package upstream

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/errno"
)

// EnvViaCredentials names the environment variable that holds user:pass for the Via, the proxy
// through which all other proxies are reached.
const EnvViaCredentials = "EGRESS_VIA_CREDENTIALS"

// The errors of this file wrap nothing, so that no caller mistakes a response of the intermediate
// proxy (the Via) for a response of the proxy behind it. The same cause always gives the same text.

// ViaError says that the intermediate proxy (the Via) opens no tunnel at all, which says nothing
// about the proxy behind it.
type ViaError struct{ text string }

func (e *ViaError) Error() string { return e.text }

// BehindViaError says that the intermediate proxy (the Via) works, but cannot or will not connect
// to one of the proxies behind it.
type BehindViaError struct {
	// TimedOut says that the intermediate proxy (the Via) was still trying to connect at the deadline.
	TimedOut bool
	text     string
}

func (e *BehindViaError) Error() string { return e.text }

func viaFailed(via *proxyspec.Proxy, err error) error {
	return &ViaError{fmt.Sprintf("the --via proxy %s %s", via, describeViaFailure(via, err))}
}

func describeViaFailure(via *proxyspec.Proxy, err error) string {
	const sources = EnvViaCredentials + " or --via-credentials-file"
	refused, isRefused := errors.AsType[*RefusedError](err)
	// Tinyproxy sends 401 in place of 407.
	wantsLogin := errors.Is(err, ErrAuth) || isRefused && refused.Status == http.StatusUnauthorized
	schemes := schemesInsteadOfBasic(ResponseOf(err))

	switch {
	case wantsLogin && len(schemes) > 0:
		return "offers only " + strings.Join(schemes, " and ") +
			" for its login, but only Basic is supported; give --via a local relay that logs in, such as Cntlm or Px"
	case wantsLogin && via.Username == "":
		return "requires a login; put user:pass into " + sources
	case wantsLogin:
		return "rejects the login; check " + sources
	case isRefused:
		return fmt.Sprintf("takes no more connections (status %d)", refused.Status)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "has a certificate that this host does not trust for that name"
	case errors.As(err, new(*net.DNSError)):
		return "cannot be reached: its name cannot be resolved"
	case wire.IsTimeout(err):
		return "does not respond in time"
	case errno.Of(err) != 0:
		return "cannot be reached: " + errno.Of(err).Error()
	}
	return "has closed the connection, or does not speak " + via.Scheme
}

// tunnelFailed converts err, the result of asking the intermediate proxy via for a tunnel to p. It
// returns a *ViaError if via is at fault, and a *BehindViaError if the failure concerns only p.
func tunnelFailed(via, p *proxyspec.Proxy, err error) error {
	refused, isRefused := errors.AsType[*RefusedError](err)
	behind := &BehindViaError{TimedOut: wire.IsTimeout(err)}

	var cause string
	switch {
	case isRefused && (refused.Status == http.StatusUnauthorized || refused.Busy):
		return viaFailed(via, err)
	case isRefused && refused.Reply != "":
		cause = refused.Reply
	case isRefused && refused.Status == http.StatusForbidden:
		cause = fmt.Sprintf("status 403; it must allow CONNECT to port %d, and Squid by default allows only 443",
			p.Port)
	case isRefused:
		cause = fmt.Sprint("status ", refused.Status)
	case behind.TimedOut:
		cause = "timed out"
	case via.Scheme == proxyspec.SOCKS5: // ssh -D sends no reply if it cannot connect.
		cause = "connection closed"
	default:
		return viaFailed(via, err)
	}

	behind.text = fmt.Sprintf("the --via proxy %s does not connect to %s: %s", via, p.Address(), cause)
	return behind
}
