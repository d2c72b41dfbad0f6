package harness

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"net"
	"time"
)

// Issue returns a P-256 certificate for a host name or address, and the new CA that signed it in
// PEM form.
func Issue(host string) (leaf tls.Certificate, ca []byte, err error) {
	config, ca, err := ServerConfig(host)
	if err != nil {
		return leaf, nil, err
	}
	return config.Certificates[0], ca, nil
}

// Trust returns a pool of the authorities, which are in PEM form.
func Trust(authorities []byte) *x509.CertPool {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authorities)
	return roots
}

// ServerConfig returns a configuration with a certificate for each host, and the new CA that signed
// them in PEM form.
func ServerConfig(hosts ...string) (config *tls.Config, ca []byte, err error) {
	authority, err := NewAuthority()
	if err != nil {
		return nil, nil, err
	}

	config = &tls.Config{}
	for _, host := range hosts {
		leaf, err := authority.Issue(host, authority.root.NotAfter)
		if err != nil {
			return nil, nil, err
		}
		config.Certificates = append(config.Certificates, leaf)
	}
	return config, authority.PEM, nil
}

// Authority is a CA that is valid from an hour before its creation until a day after it. The
// certificates that it issues share one key.
type Authority struct {
	PEM []byte

	root         *x509.Certificate
	key, leafKey *ecdsa.PrivateKey
}

// NewAuthority generates the keys.
func NewAuthority() (*Authority, error) {
	caKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	leafKey, leafErr := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err := errors.Join(err, leafErr); err != nil {
		return nil, err
	}

	now := time.Now()
	root := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "bench"}, NotBefore: now.Add(-time.Hour), NotAfter: now.Add(24 * time.Hour),
		IsCA: true, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign,
	}
	rootDER, err := x509.CreateCertificate(rand.Reader, root, root, &caKey.PublicKey, caKey)
	if err != nil {
		return nil, err
	}

	return &Authority{PEM: pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: rootDER}), root: root, key: caKey, leafKey: leafKey}, nil
}

// Issue returns a certificate for a host name or address.
func (a *Authority) Issue(host string, expires time.Time) (tls.Certificate, error) {
	own := &x509.Certificate{
		SerialNumber: big.NewInt(2), Subject: pkix.Name{CommonName: host}, NotBefore: a.root.NotBefore, NotAfter: expires,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if ip := net.ParseIP(host); ip != nil {
		own.IPAddresses = []net.IP{ip}
	} else {
		own.DNSNames = []string{host}
	}

	ownDER, err := x509.CreateCertificate(rand.Reader, own, a.root, &a.leafKey.PublicKey, a.key)
	return tls.Certificate{Certificate: [][]byte{ownDER}, PrivateKey: a.leafKey}, err
}
