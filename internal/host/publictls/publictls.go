// Package publictls has the certificate with which epx up and epx serve accept other machines, and
// the pin by which those trust it.
package publictls

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

// pinPrefix makes a pin the argument of curl's --pinnedpubkey.
const pinPrefix = "sha256//"

// NewKey returns a private key as PEM.
func NewKey() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// SelfSign returns a certificate for host and a key of NewKey. Its pin depends only on the key.
func SelfSign(host string, keyPEM []byte, now time.Time) ([]byte, error) {
	block, _ := pem.Decode(keyPEM)
	if block == nil {
		return nil, errors.New("it is not a PEM key")
	}

	parsed, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	key, ok := parsed.(*ecdsa.PrivateKey)
	if err != nil || !ok {
		return nil, errors.New("it is not a key that epx has made")
	}

	notBefore, notAfter := authority.Validity(now)
	template := &x509.Certificate{
		Subject: pkix.Name{CommonName: "epx"}, NotBefore: notBefore, NotAfter: notAfter,
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{host}
	}

	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), err
}

// Check returns an error unless the files can serve host now. It returns the pin that clients need,
// or "" if the system's roots verify the certificate, which can then be renewed with a new key.
func Check(host, certFile, keyFile string, now time.Time) (pin string, err error) {
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		return "", fmt.Errorf("the certificate %s with the key %s: %w", certFile, keyFile, err)
	}

	chain, err := x509.ParseCertificates(slices.Concat(pair.Certificate...))
	if err != nil {
		return "", fmt.Errorf("the certificate %s: %w", certFile, err)
	}

	leaf := chain[0]
	switch err := leaf.VerifyHostname(host); {
	case now.After(leaf.NotAfter):
		return "", fmt.Errorf("the certificate %s expired at %s", certFile, leaf.NotAfter.Format(time.RFC3339))
	case now.Before(leaf.NotBefore):
		return "", fmt.Errorf("the certificate %s is not valid before %s",
			certFile, leaf.NotBefore.Format(time.RFC3339))
	case err != nil:
		return "", fmt.Errorf("the certificate %s does not fit --public-host: %w", certFile, err)
	}

	intermediates := x509.NewCertPool()
	for _, c := range chain[1:] {
		intermediates.AddCert(c)
	}

	if _, err := leaf.Verify(x509.VerifyOptions{Intermediates: intermediates, CurrentTime: now}); err == nil {
		return "", nil
	}
	return pinOf(leaf), nil
}

func pinOf(c *x509.Certificate) string {
	sum := sha256.Sum256(c.RawSubjectPublicKeyInfo)
	return pinPrefix + base64.StdEncoding.EncodeToString(sum[:])
}

// ErrOtherKey says that a server does not have the pinned key.
var ErrOtherKey = errors.New("the server does not have the pinned key")

// ClientConfig accepts only the key of pin, whatever the certificate says. Without a pin, it
// verifies as usual.
func ClientConfig(pin string) (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if pin == "" {
		return config, nil
	}

	encoded, hasPrefix := strings.CutPrefix(pin, pinPrefix)
	if sum, err := base64.StdEncoding.DecodeString(encoded); err != nil || !hasPrefix || len(sum) != sha256.Size {
		return nil, errors.New("must be " + pinPrefix + " and a hash in base64, as epx env --as prints it")
	}

	config.InsecureSkipVerify = true //nolint:gosec // VerifyConnection checks the pin
	config.VerifyConnection = func(s tls.ConnectionState) error {
		if pinOf(s.PeerCertificates[0]) != pin {
			return ErrOtherKey
		}
		return nil
	}
	return config, nil
}
