// Package sitecert verifies the certificates of inspected sites as a browser does, which includes
// fetching a missing intermediate. It opens no connection and does not depend on how the handshake
// is made.
package sitecert

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"

	"k8s.io/utils/clock"
	"k8s.io/utils/lru"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
)

// maxRemembered is the size of two caches: the downloaded intermediate certificates, by issuer, and
// the searches for intermediates that have failed.
const maxRemembered = 1024

// Trust says which certificates are accepted beyond those under the gateway's own roots. A
// connection may be reused only under an equal Trust.
type Trust struct {
	SkipVerify bool
	// CA holds further trusted root certificates, in PEM.
	CA string
}

// Verifier verifies the certificates of sites. It is safe for concurrent use.
type Verifier struct {
	roots upstream.Roots
	// intermediates has only certificates that have completed a valid chain, so a proxy that forges
	// a download cannot poison the cache for other requests.
	intermediates *lru.Cache
	searches      *searches
}

// New returns a Verifier that trusts roots, or the system's roots if roots is nil.
func New(roots *x509.CertPool, c clock.PassiveClock) *Verifier {
	return &Verifier{
		roots:         upstream.Roots{Base: roots},
		intermediates: lru.New(maxRemembered),
		searches:      newSearches(c),
	}
}

// Error says that a site's certificates were not accepted.
type Error struct {
	cause error
	chain chain
}

func (e *Error) Error() string { return "the site's certificate is not valid: " + e.cause.Error() }
func (e *Error) Unwrap() error { return e.cause }

// Incomplete reports whether a missing intermediate certificate may have caused the error, so that
// Verifier.Complete is worth calling.
func (e *Error) Incomplete() bool {
	_, unknown := errors.AsType[x509.UnknownAuthorityError](e.cause)
	invalid, isInvalid := errors.AsType[x509.CertificateInvalidError](e.cause)
	// The site may send an expired intermediate, while the issuer URL in the certificate that this
	// intermediate has signed leads to the renewed intermediate.
	outdated := isInvalid && invalid.Reason == x509.Expired && !invalid.Cert.Equal(e.chain.leaf())
	return unknown || outdated
}

// chain is the certificates that a site has presented, with the name and the trust that they are
// checked against.
type chain struct {
	sent  []*x509.Certificate
	name  string
	trust Trust
}

func (c *chain) leaf() *x509.Certificate { return c.sent[0] }

// issuerKey is a cache key that is equal for all sites that need the same intermediate certificates.
type issuerKey [sha256.Size]byte

func (c *chain) issuerKey() issuerKey {
	return sha256.Sum256(fmt.Appendf(nil, "%x %x %s", c.leaf().RawIssuer, c.leaf().AuthorityKeyId, c.trust.CA))
}

// Verify checks the certificates that a site has sent for a host name or address, the leaf first.
// Its error is an *Error. It does not block, and can be called during the handshake or after it.
func (v *Verifier) Verify(sent []*x509.Certificate, name string, trust Trust) error {
	if trust.SkipVerify {
		return nil
	}
	if len(sent) == 0 || name == "" {
		return &Error{cause: errors.New("there is no certificate or no name")}
	}

	c := chain{sent: sent, name: name, trust: trust}
	if _, err := v.path(&c, nil); err != nil && !v.validWithRemembered(&c) {
		return &Error{cause: err, chain: c}
	}
	return nil
}

func (v *Verifier) validWithRemembered(c *chain) bool {
	entry, _ := v.intermediates.Get(c.issuerKey())
	remembered, found := entry.([]*x509.Certificate)
	if !found {
		return false
	}
	_, err := v.path(c, remembered)
	return err == nil
}

// path returns a valid certificate path from the leaf of c to a root. The path may use the
// intermediates in further, besides those that the site has sent.
func (v *Verifier) path(c *chain, further []*x509.Certificate) ([]*x509.Certificate, error) {
	roots, err := v.roots.Pool([]byte(c.trust.CA))
	if err != nil {
		return nil, err
	}

	options := x509.VerifyOptions{DNSName: c.name, Roots: roots, Intermediates: x509.NewCertPool()}
	for _, certificate := range slices.Concat(c.sent[1:], further) {
		options.Intermediates.AddCert(certificate)
	}

	paths, err := c.leaf().Verify(options)
	if err != nil {
		return nil, err
	}
	return paths[0], nil
}
