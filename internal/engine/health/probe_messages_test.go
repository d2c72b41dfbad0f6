package health

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/http1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// messages lists every message of the Healthy condition by its reason; … stands for anything. A
// message outside this list could be quoting a response or a library's error.
var messages = map[string][]string{
	v1alpha1.ReasonDialFailed: {
		"cannot connect to …: connection refused",
		"cannot connect to …: host unreachable",
		"cannot connect to …: network unreachable",
		"cannot connect to …: no such host",
		"cannot connect to …: the host name cannot be resolved",
		"cannot connect to …: connection reset",
		"cannot connect to …: not permitted on this host",
	},
	v1alpha1.ReasonProxyAuthFailed: {
		"the proxy rejected the credentials (407); check its entry in the list, or the spec.auth Secret",
		"the vendor rejected the credentials (…); check its entry in the list, or the spec.auth Secret",
		"the proxy requires credentials (407); add them to its entry in the list, or set spec.auth",
		"the SOCKS5 proxy rejected the credentials; check its entry in the list, or the spec.auth Secret",
		"the SOCKS5 proxy requires credentials; add them to its entry in the list, or set spec.auth",
		"the SOCKS5 proxy rejected a login with an empty password; check its entry in the list, or the spec.auth Secret",
		"SOCKS5 allows at most 255 bytes each for the user name and the password",
	},
	v1alpha1.ReasonAccountExhausted: {
		"the vendor's account is exhausted or suspended (…); add traffic or credit to it, and the proxy returns by itself",
	},
	v1alpha1.ReasonProxyRefused: {
		"the proxy rejected CONNECT with …",
		"the SOCKS5 proxy rejected the connection: …",
		"the vendor has no exit available (…)",
		"the vendor limits the rate of requests (…)",
		"the vendor does not allow the probe URL (…); choose another spec.healthCheck.url",
		"the endpoint resolves to … address, which --external-allow-cidrs does not allow",
		"the endpoint resolves to something that is not an address",
	},
	v1alpha1.ReasonTLSFailed: {
		"the certificate is not valid for …",
		"the certificate is signed by an unknown authority",
		"the certificate has expired or is not valid yet",
		"the certificate is not valid",
		"the server behind the tunnel did not respond with TLS",
		"the target rejected the TLS handshake: …",
		"connection … while setting up TLS inside the tunnel",
		"handshake failed while setting up TLS inside the tunnel",
		"spec.healthCheck.tls.caBundle contains no PEM certificate",
		"spec.endpoint.tls.caBundle contains no PEM certificate",
		"the proxy's certificate is not accepted: …; check spec.endpoint.tls",
		"the TLS handshake with the proxy failed; use the scheme https only for a port that speaks TLS itself",
		"the proxy's certificate is not the one from spec.tls",
		"the proxy did not complete the TLS handshake",
		"the operator has no certificate authorities to verify with",
	},
	v1alpha1.ReasonTimeout: {
		"timed out while connecting to the proxy",
		"timed out in the TLS handshake with the proxy; use the scheme https only for a port that speaks TLS itself",
		"timed out while asking the proxy for a tunnel",
		"timed out while waiting for a SOCKS5 response; check that the port is a SOCKS5 port",
		"timed out while setting up TLS inside the tunnel",
		"timed out while sending the request",
		"timed out while waiting for the response",
		"timed out while reading the body",
	},
	v1alpha1.ReasonUnexpectedStatus: {
		"the probe returned …, expected …",
	},
	v1alpha1.ReasonBadResponse: {
		"the response is not valid HTTP/1.1 while …",
		"connection closed while …",
		"connection reset while …",
		"… unreachable while …",
		"the header is larger than 64 KiB while …",
		"too many 1xx responses while …",
		"the proxy did not complete the SOCKS5 handshake; check that the port is a SOCKS5 port",
		"spec.healthCheck.url is not a valid http or https URL",
	},
	v1alpha1.ReasonNotProbed: {
		"the proxy has no address to probe yet",
		"waiting for the first health check result",
		"waiting for enough consecutive probes to reach successThreshold or failureThreshold",
		"there is no verdict yet, but a probe has failed: …",
		"the health state from before the operator restarted has expired; waiting for new probes",
	},
	v1alpha1.ReasonProbesPaused: {
		"probes are paused because the Budget … is spent…",
	},
	v1alpha1.ReasonTrafficSucceeded: {
		"probes are failing (…), but real traffic succeeds through this proxy or through others that fail the same probe, so it stays available; check spec.healthCheck.url",
	},
	v1alpha1.ReasonSharedCauseSuspected: {
		"most proxies that probe this URL are failing and so is the control URL (--judge-url); the proxy keeps its previous health state until that ends",
	},
}

func matches(pattern, message string) bool {
	return regexp.MustCompile("^" + strings.ReplaceAll(regexp.QuoteMeta(pattern), "…", ".+") + "$").MatchString(message)
}

// knownMessage reports whether message is listed under reason.
func knownMessage(reason, message string) bool {
	return slices.ContainsFunc(messages[reason], func(pattern string) bool { return matches(pattern, message) })
}

// stringsOf returns the string literals of a file, those of imports and tags excepted.
func stringsOf(t *testing.T, path string) (all []string) {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, 0)
	if err != nil {
		t.Fatal(err)
	}

	ast.Inspect(file, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.ImportSpec:
			return false
		case *ast.BasicLit:
			if n.Kind == token.STRING {
				s, err := strconv.Unquote(n.Value)
				if err != nil {
					t.Fatal(err)
				}
				all = append(all, s)
			}
		}
		return true
	})
	return all
}

func TestEachFailureHasAListedMessageUnderItsReason(t *testing.T) {
	all := failures(t)
	for _, f := range all {
		if !knownMessage(f.reason, f.text()) {
			t.Errorf("%q is not listed under %s", f.text(), f.reason)
		}
	}

	for reason, patterns := range messages {
		for _, pattern := range patterns {
			if !slices.ContainsFunc(all, func(f failure) bool {
				return f.reason == reason && matches(pattern, f.text())
			}) {
				t.Errorf("no failure with the reason %s says %q", reason, pattern)
			}
		}
	}
}

// failures returns one of each message, made by the very functions that make them.
func failures(t *testing.T) (all []failure) {
	t.Helper()
	add := func(f *failure) {
		if !f.inconclusive {
			all = append(all, *f)
		}
	}
	e := fleet.Endpoint{Scheme: "http", Host: "2001:db8::1", Port: 3128}
	for _, err := range []error{
		syscall.ECONNREFUSED, syscall.EHOSTUNREACH, syscall.ENETUNREACH,
		syscall.ECONNRESET, syscall.EPERM, syscall.ETIMEDOUT, syscall.EMFILE,
		&net.DNSError{IsNotFound: true}, &net.DNSError{}, &net.DNSError{IsTimeout: true},
		&upstream.PolicyError{Err: errors.New("the endpoint resolves to something that is not an address")},
	} {
		add(dialFailure(t.Context(), e, err))
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	add(dialFailure(ended, e, context.Canceled))
	for _, address := range []string{"127.0.0.1", "fe80::1", "0.0.0.0", "100.100.100.200"} {
		add(dialFailure(t.Context(), e, &upstream.PolicyError{
			Err: upstream.RefuseInternal(nil)(netip.MustParseAddr(address)),
		}))
	}
	for _, s := range []stage{stageConnect, stageRequest, stageAnswer, stageBody} {
		for _, err := range []error{
			os.ErrDeadlineExceeded, errReadLimit, upstream.ErrInterim, http1.ErrMalformed, io.EOF, io.ErrUnexpectedEOF,
			syscall.ECONNRESET, syscall.EPIPE, syscall.EHOSTUNREACH, syscall.ENETUNREACH,
		} {
			add(responseFailure(s, err))
		}
	}
	for _, err := range []error{
		os.ErrDeadlineExceeded, io.EOF, syscall.ECONNRESET, errors.New("odd"),
		x509.HostnameError{}, x509.UnknownAuthorityError{}, x509.SystemRootsError{}, tls.RecordHeaderError{},
		x509.CertificateInvalidError{Reason: x509.Expired},
		x509.CertificateInvalidError{Reason: x509.TooManyConstraints},
		&net.OpError{Op: "remote error", Err: tls.AlertError(70)},
	} {
		add(tlsFailure("example.com", err))
	}
	add(&failure{
		reason: v1alpha1.ReasonTLSFailed, message: "spec.healthCheck.tls." + upstream.ErrNoCertificate.Error(),
	})
	for _, err := range []error{
		os.ErrDeadlineExceeded, upstream.ErrNoCertificate, upstream.ErrOtherCertificate,
		io.EOF, &tls.CertificateVerificationError{Err: x509.HostnameError{}},
	} {
		add(proxyTLSFailure(err))
	}
	for _, via := range []proxyspec.Proxy{
		{},
		{Username: "u"},
		{Scheme: proxyspec.SOCKS5},
		{Scheme: proxyspec.SOCKS5, Username: "u"},
	} {
		add(tunnelFailure(&via, upstream.ErrAuth))
	}
	for _, err := range []error{
		upstream.ErrEmptyPassword, upstream.ErrTooLong, upstream.ErrNotSOCKS,
		os.ErrDeadlineExceeded, &upstream.RefusedError{Reply: "host unreachable"},
	} {
		add(tunnelFailure(&proxyspec.Proxy{Scheme: proxyspec.SOCKS5}, err))
	}
	for _, status := range []int{http.StatusForbidden, 799} {
		add(tunnelFailure(&proxyspec.Proxy{}, &upstream.RefusedError{Status: status}))
		add(statusFailure(status, 0, true))
		add(statusFailure(status, 204, false))
	}
	for _, meaning := range []proxyspec.Meaning{
		proxyspec.Exhausted, proxyspec.NoExit, proxyspec.SiteProhibited,
		proxyspec.SiteLimited, proxyspec.LoginRejected,
	} {
		add(tunnelFailure(&proxyspec.Proxy{}, &proxyspec.VendorError{Meaning: meaning, Reason: "status 402"}))
	}
	r := NewProber(ProberOptions{}).Probe(t.Context(), Target{Probe: v1alpha1.Probe{URL: "ftp://example.com"}})
	add(&failure{reason: r.Reason, message: r.Message})

	add(&failure{reason: v1alpha1.ReasonTLSFailed, message: messageNoTLS})
	add(&failure{reason: v1alpha1.ReasonSharedCauseSuspected, message: messageHeld})
	add(&failure{reason: v1alpha1.ReasonTrafficSucceeded, message: messageTraffic})
	add(&failure{reason: v1alpha1.ReasonNotProbed, message: messageNotProbed})
	add(&failure{reason: v1alpha1.ReasonNotProbed, message: messageLapsed})
	add(&failure{reason: v1alpha1.ReasonNotProbed, message: messageFirstFailure + "the proxy responded with 407"})
	add(&failure{reason: v1alpha1.ReasonProbesPaused, message: messagePaused("daily")})
	for _, literal := range stringsOf(t, "../../controller/proxy/health.go") {
		if strings.Contains(literal, " ") {
			add(&failure{reason: v1alpha1.ReasonNotProbed, message: literal})
		}
	}
	return all
}
