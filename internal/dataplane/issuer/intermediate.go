package issuer

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"time"

	"k8s.io/utils/lru"
)

const (
	renewAfter = 24 * time.Hour
	// maxCommonName is the limit of RFC 5280. A longer name appears only as an alternative name.
	maxCommonName = 64
)

// intermediate is an intermediate CA that signs leaf certificates. The leaves expire when it does,
// and their cache is dropped with it, so renewing the intermediate renews the leaves.
type intermediate struct {
	authority   string
	certificate *x509.Certificate
	chain       [][]byte
	key         *ecdsa.PrivateKey
	leafKey     *ecdsa.PrivateKey
	renewAt     time.Time
	leaves      *lru.Cache
}

// request generates a key, and has the operator certify it as an intermediate CA.
func (i *Issuer) request(ctx context.Context, authority string) (*intermediate, error) {
	leafKey, err := i.leafKey()
	if err != nil {
		return nil, err
	}

	key, err := newKey()
	if err != nil {
		return nil, err
	}

	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, signTimeout)
	defer cancel()

	chain, err := i.o.Sign(ctx, public)
	if err != nil {
		return nil, err
	}
	if len(chain) < 2 {
		return nil, errors.New("the operator's response lacks the intermediate or the CA")
	}

	certificate, err := x509.ParseCertificate(chain[0])
	if err != nil || !certificate.IsCA || !key.PublicKey.Equal(certificate.PublicKey) {
		return nil, errors.New("the operator's response is not an intermediate for the gateway's key")
	}

	// Round drops the monotonic reading, so that the time for which the machine is suspended counts.
	now := i.o.Clock.Now().Round(0)
	left := certificate.NotAfter.Sub(now)
	if left <= 0 {
		return nil, fmt.Errorf("the intermediate expired at %s; compare the clocks of gateway and operator",
			certificate.NotAfter.Format(time.RFC3339))
	}
	if now.Before(certificate.NotBefore) {
		return nil, fmt.Errorf("the intermediate is valid only from %s; compare the clocks of gateway and operator",
			certificate.NotBefore.Format(time.RFC3339))
	}

	return &intermediate{
		authority: authority, certificate: certificate, chain: chain, key: key, leafKey: leafKey,
		renewAt: now.Add(min(renewAfter, left/2)), leaves: lru.New(i.cacheSize),
	}, nil
}

func (m *intermediate) validAt(now time.Time) bool {
	return !now.Before(m.certificate.NotBefore) && now.Before(m.certificate.NotAfter)
}

// leaf returns the certificate for a name. Concurrent callers that miss the cache do not wait for
// each other, and each signs its own certificate.
func (m *intermediate) leaf(name string) (*tls.Certificate, error) {
	name = strings.ToLower(strings.TrimSuffix(name, "."))
	cached, _ := m.leaves.Get(name)
	if leaf, ok := cached.(*tls.Certificate); ok {
		return leaf, nil
	}

	template := &x509.Certificate{
		// Some clients reject an empty subject.
		Subject:               pkix.Name{Organization: []string{"egress-proxies inspection"}},
		NotBefore:             m.certificate.NotBefore,
		NotAfter:              m.certificate.NotAfter,
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	if address, err := netip.ParseAddr(unbracket(name)); err == nil && address.Zone() == "" {
		template.IPAddresses = []net.IP{address.AsSlice()}
	} else if validHost(name) {
		template.DNSNames = []string{name}
	} else {
		return nil, ErrName
	}

	if len(name) <= maxCommonName {
		template.Subject.CommonName = unbracket(name)
	}
	der, err := x509.CreateCertificate(rand.Reader, template, m.certificate, m.leafKey.Public(), m.key)
	if err != nil {
		return nil, fmt.Errorf("signing the site's certificate: %w", err)
	}

	leaf := &tls.Certificate{Certificate: append([][]byte{der}, m.chain...), PrivateKey: m.leafKey}
	// The name can be part of a large buffer, which the cache must not keep.
	m.leaves.Add(strings.Clone(name), leaf)
	return leaf, nil
}

func unbracket(name string) string {
	if len(name) > 2 && name[0] == '[' && name[len(name)-1] == ']' {
		return name[1 : len(name)-1]
	}
	return name
}

// validHost reports whether a lower-case name is a DNS name. Underscores occur in real host names.
// A wildcard is not a name.
func validHost(name string) bool {
	for label := range strings.SplitSeq(name, ".") {
		if label == "" || len(label) > 63 || strings.Trim(label, "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
			return false
		}
	}
	return len(name) <= 253
}
