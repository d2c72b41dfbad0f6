// Package proxytls generates the certificates of encrypted proxies.
package proxytls

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	mathrand "math/rand/v2"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

// NewSecret returns a labelled Secret for spec.tls, with a new self-signed certificate. That stays
// valid if the clock is corrected later, because a new certificate would replace the instances.
func NewSecret(name string) (*corev1.Secret, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}

	// Anyone who reaches the port can read the certificate, so it names neither the pool nor the
	// product. Its start is random, because a date that all installations share would identify it.
	notBefore, notAfter := authority.Validity(time.Now())
	notBefore = notBefore.Add(-mathrand.N(365 * 24 * time.Hour)) //nolint:gosec // the date is public
	template := &x509.Certificate{
		Subject:     pkix.Name{CommonName: "localhost"},
		NotBefore:   notBefore,
		NotAfter:    notAfter,
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}

	encodedKey, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}

	return &corev1.Secret{
		APIVersion: "v1", Kind: "Secret",
		Name:   name,
		Labels: map[string]string{v1alpha1.LabelProxyAuth: v1alpha1.LabelValueTrue},
		Type:   corev1.SecretTypeTLS,
		Data: map[string][]byte{
			corev1.TLSCertKey:       pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
			corev1.TLSPrivateKeyKey: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: encodedKey}),
		},
	}, nil
}

// Delivers reports whether a cloud-init template passes the certificate and its key on to the VM.
func Delivers(template string) bool {
	return strings.Contains(template, "${PROXY_TLS_CERT}") && strings.Contains(template, "${PROXY_TLS_KEY}")
}
