package authority

import (
	"bytes"
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// MaxCertificates is the largest number of CA certificates in one published bundle.
const MaxCertificates = 16

// ParseCertificates returns the certificates in PEM text, which must all be CAs. It skips other
// blocks, such as a key. An error's text has no subject, as in "has no PEM certificate", so the
// caller puts the name of the input before it.
func ParseCertificates(text []byte) ([]*x509.Certificate, error) {
	var certificates []*x509.Certificate
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}

		position := len(certificates) + 1
		if position > MaxCertificates {
			return nil, fmt.Errorf("has more than %d certificates", MaxCertificates)
		}

		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, fmt.Errorf("has an invalid certificate at position %d", position)
		}
		if !c.IsCA {
			return nil, fmt.Errorf("has a certificate that is not a CA at position %d", position)
		}
		certificates = append(certificates, c)
	}

	// pem.Decode skips a damaged block, which would silently withdraw a CA.
	if bytes.Count(text, []byte("-----BEGIN CERTIFICATE-----")) > len(certificates) {
		return nil, errors.New("has an incomplete or damaged certificate")
	}
	if len(certificates) == 0 {
		return nil, errors.New("has no PEM certificate")
	}
	return certificates, nil
}

// Encode returns certificates as PEM text.
func Encode(certificates []*x509.Certificate) []byte {
	var text []byte
	for _, c := range certificates {
		text = append(text, encode(c.Raw)...)
	}
	return text
}

func encode(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

func parseKey(text []byte) (crypto.Signer, error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if !strings.HasSuffix(block.Type, "PRIVATE KEY") {
			continue
		}

		if key, err := x509.ParsePKCS8PrivateKey(block.Bytes); err == nil {
			if signer, ok := key.(crypto.Signer); ok {
				return signer, nil
			}
		}

		if key, err := x509.ParseECPrivateKey(block.Bytes); err == nil {
			return key, nil
		}
		if key, err := x509.ParsePKCS1PrivateKey(block.Bytes); err == nil {
			return key, nil
		}
		return nil, errors.New("has a key that is encrypted, damaged or unable to sign")
	}
	return nil, errors.New("has no PEM private key")
}
