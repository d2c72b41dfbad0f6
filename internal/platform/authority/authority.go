// Package authority implements the CA of an installation. The CA signs the short-lived intermediate
// certificates with which gateways inspect HTTPS.
package authority

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/hex"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
	"time"
)

const (
	// IntermediateLifetime is how long an intermediate certificate is valid, unless the CA expires
	// first.
	IntermediateLifetime = 48 * time.Hour
	caLifetime           = 10 * 365 * 24 * time.Hour
	// backdating is how far in the past an intermediate certificate's validity begins. A generated
	// CA is backdated by at least as much. This allows for clocks that differ from the operator's
	// by as much as a wrong time zone can cause.
	backdating = 26 * time.Hour
	// earlyUse is how long before the start of its validity a CA may already sign.
	earlyUse = time.Hour
	// namePrefix begins the name of each generated CA.
	namePrefix = "egress-proxies inspection CA "
)

// knownPast is a fixed time in the past. A clock that shows an earlier time is wrong.
var knownPast = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// Validity returns the validity period of a certificate that is generated at now and then kept, such
// as a CA. It lasts at least ten more years, and still holds after a wrong clock is corrected.
func Validity(now time.Time) (notBefore, notAfter time.Time) {
	if now.Before(knownPast) {
		return now.Add(-backdating), knownPast.Add(caLifetime)
	}
	return knownPast.Add(-backdating), now.Add(caLifetime)
}

// ErrPublicKey is the error that Sign returns for a public key of an unsupported type or format.
var ErrPublicKey = errors.New("must be an ECDSA P-256 key in PKIX DER form")

// Authority is a CA with its key, and the other CA certificates that clients receive in the same
// bundle. It is immutable.
type Authority struct {
	signer *x509.Certificate
	// chain follows an intermediate that signer has signed, in DER form.
	chain     [][]byte
	key       crypto.Signer
	id        string
	published []byte
}

// Generate returns a new CA that lasts ten years.
func Generate(now time.Time) (certPEM, keyPEM []byte, err error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}

	template := &x509.Certificate{
		// Clients look up issuers by name, so two CAs in one bundle must not have the same name.
		Subject:               pkix.Name{CommonName: namePrefix + rand.Text()[:12]},
		KeyUsage:              x509.KeyUsageCertSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		// This leaves room for a gateway's intermediate below the cross-certificate of the next CA.
		MaxPathLen: 2,
	}
	template.NotBefore, template.NotAfter = Validity(now)

	certDER, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, nil, err
	}

	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, nil, err
	}
	return encode(certDER), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}), nil
}

// Parse reads one or more CA certificates and a key. The certificate that matches the key signs; if
// several match, the one that expires last signs. No error quotes the input.
//
// A cross-certificate is a copy of a self-signed certificate that another CA has signed (RFC 5280,
// section 3.2). It is not published. Gateways present it in place of the original, so that clients
// that trust only the other CA accept their chains too.
func Parse(certPEM, keyPEM []byte) (*Authority, error) {
	certificates, err := ParseCertificates(certPEM)
	if err != nil {
		return nil, fmt.Errorf("the certificate file %w", err)
	}

	key, err := parseKey(keyPEM)
	if err != nil {
		return nil, fmt.Errorf("the key file %w", err)
	}

	published, crosses := separateCrosses(certificates)
	a := &Authority{key: key, published: Encode(published)}
	for _, c := range published {
		if matches(c, key) && (a.signer == nil || c.NotAfter.After(a.signer.NotAfter)) {
			a.signer = c
		}
	}

	switch {
	case a.signer == nil:
		return nil, errors.New("the key matches none of the certificates")
	case a.signer.MaxPathLenZero:
		return nil, errors.New("the CA has path length 0, so it cannot sign the gateways' intermediates; use a path length of at least 1")
	case a.signer.KeyUsage != 0 && a.signer.KeyUsage&x509.KeyUsageCertSign == 0:
		return nil, errors.New("the CA's key usage lacks keyCertSign")
	}

	a.chain = chainOf(a.signer, crosses, published)
	a.id = digest(bytes.Join(a.chain, nil))
	return a, nil
}

func matches(c *x509.Certificate, key crypto.Signer) bool {
	public, ok := c.PublicKey.(interface{ Equal(crypto.PublicKey) bool })
	return ok && public.Equal(key.Public())
}

func digest(der []byte) string {
	sum := sha256.Sum256(der)
	return hex.EncodeToString(sum[:])
}

// ID identifies the certificates that Sign returns after the intermediate. Without a
// cross-certificate, it is the SHA-256 fingerprint of the certificate that signs.
func (a *Authority) ID() string { return a.id }

// PEM returns all published CA certificates, without anything else that their file contains.
func (a *Authority) PEM() []byte { return bytes.Clone(a.published) }

// NotAfter is when the certificate that signs expires.
func (a *Authority) NotAfter() time.Time { return a.signer.NotAfter }

// Redate reissues a CA that Generate made and that is not valid now. The new certificate has the
// same name and key, and is valid now. For any other CA, Redate returns nil. Clients that still
// have the old certificate accept the same chains whenever the old certificate is valid.
func (a *Authority) Redate(now time.Time) (certPEM []byte, err error) {
	valid := !now.Before(a.signer.NotBefore) && now.Before(a.signer.NotAfter)
	if valid || !strings.HasPrefix(a.signer.Subject.CommonName, namePrefix) ||
		!bytes.Equal(a.published, encode(a.chain[0])) {
		return nil, nil
	}

	template := *a.signer
	template.SerialNumber = nil
	template.NotBefore, template.NotAfter = Validity(now)
	// Never shorten the validity, because the current clock may be the wrong one.
	if a.signer.NotAfter.After(template.NotAfter) {
		template.NotAfter = a.signer.NotAfter
	}

	der, err := x509.CreateCertificate(rand.Reader, &template, &template, a.key.Public(), a.key)
	if err != nil {
		return nil, err
	}
	return encode(der), nil
}

// Sign certifies a key as an intermediate that can sign only server certificates. It returns the
// intermediate and then the CA's chain, in DER form, which the caller must not change. It fails with
// ErrPublicKey for a bad key, and with another error if the CA is not valid now.
func (a *Authority) Sign(publicKeyDER []byte, now time.Time) (chain [][]byte, err error) {
	parsed, err := x509.ParsePKIXPublicKey(publicKeyDER)
	public, ok := parsed.(*ecdsa.PublicKey)
	if err != nil || !ok || public.Curve != elliptic.P256() {
		return nil, ErrPublicKey
	}

	// Accept a CA whose validity begins up to earlyUse from now, because a CA from a tool that does
	// not backdate certificates must work at once, even if that tool's clock is ahead.
	if now.Add(earlyUse).Before(a.signer.NotBefore) || !now.Before(a.signer.NotAfter) {
		return nil, fmt.Errorf("the CA is valid only from %s to %s",
			a.signer.NotBefore.Format(time.RFC3339), a.signer.NotAfter.Format(time.RFC3339))
	}

	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "egress-proxies gateway " + digest(publicKeyDER)[:12]},
		NotBefore:             now.Add(-backdating),
		NotAfter:              now.Add(min(IntermediateLifetime, a.signer.NotAfter.Sub(now))),
		KeyUsage:              x509.KeyUsageCertSign,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}

	der, err := x509.CreateCertificate(rand.Reader, template, a.signer, public, a.key)
	if err != nil {
		return nil, fmt.Errorf("signing the intermediate: %w", err)
	}
	return append([][]byte{der}, a.chain...), nil
}
