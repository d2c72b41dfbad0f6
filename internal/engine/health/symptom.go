package health

import (
	"errors"
	"net/http"
	"strings"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/errno"
)

// messageNoTLS is the message for a failed TLS handshake with a Managed proxy. It replaces advice
// about spec.endpoint, which a Managed proxy does not have.
const messageNoTLS = "the proxy did not complete the TLS handshake"

// symptomOf classifies the failed probe of a Managed proxy.
func symptomOf(f *failure) fleet.Symptom {
	handshake := handshakeFailed(f)
	switch {
	case f.reason == v1alpha1.ReasonProxyAuthFailed:
		return fleet.SymptomCredentials
	case f.proxyForbids:
		return fleet.SymptomForbidden
	case errors.Is(f.dialErr, upstream.ErrOtherCertificate):
		return fleet.SymptomCertificate
	case handshake && f.reason == v1alpha1.ReasonTLSFailed:
		return fleet.SymptomNoTLS
	case handshake: // The TLS handshake began, so no firewall is in the way.
		return fleet.SymptomOther
	case errno.Of(f.dialErr) == syscall.ECONNREFUSED:
		return fleet.SymptomRefused
	case isTimeout(f.dialErr):
		return fleet.SymptomNoAnswer
	}
	return fleet.SymptomOther
}

// isFromProxy reports whether egress-proxy or Squid has marked a response as its own.
func isFromProxy(header http.Header) bool {
	return strings.Contains(header.Get("Proxy-Status"), "error=") || header.Get("X-Squid-Error") != ""
}

func handshakeFailed(f *failure) bool { return errors.As(f.dialErr, new(*upstream.TLSError)) }

// addSymptom sets r.Symptom for a Managed proxy's probe that has failed with f. For a failed TLS
// handshake it also replaces the message, unless the certificate was wrong.
func (r *Result) addSymptom(f *failure) {
	r.Symptom = symptomOf(f)
	if handshakeFailed(f) && r.Symptom != fleet.SymptomCertificate {
		r.Message = messageNoTLS
	}
}
