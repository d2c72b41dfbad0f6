// Package selfsigned makes the certificates of mock servers.
package selfsigned

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"time"
)

// Certificate has a certificate and its P-256 key, both for a server and in PEM form.
type Certificate struct {
	tls.Certificate
	PEM, KeyPEM []byte
}

// New panics if the template is invalid. Unless that has its own dates, the certificate is valid
// from an hour ago for a year.
func New(template x509.Certificate) Certificate {
	template.NotBefore = cmp.Or(template.NotBefore, time.Now().Add(-time.Hour))
	template.NotAfter = cmp.Or(template.NotAfter, time.Now().AddDate(1, 0, 0))
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	der := must(x509.CreateCertificate(rand.Reader, &template, &template, key.Public(), key))
	return Certificate{
		Certificate: tls.Certificate{
			Certificate: [][]byte{der},
			PrivateKey:  key,
			Leaf:        must(x509.ParseCertificate(der)),
		},
		PEM:    pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}),
		KeyPEM: pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: must(x509.MarshalPKCS8PrivateKey(key))}),
	}
}

// Config returns a new configuration for a server that presents c.
func (c Certificate) Config() *tls.Config {
	return &tls.Config{Certificates: []tls.Certificate{c.Certificate}}
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}
