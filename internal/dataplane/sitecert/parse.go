package sitecert

import (
	"crypto/x509"
	"encoding/asn1"
	"encoding/pem"
)

// maxPerFile bounds the certificates that are taken from one download.
const maxPerFile = 16

// certificatesOnly is the part of a PKCS #7 file that holds its certificates (RFC 5652, section 5.1).
type certificatesOnly struct {
	Type       asn1.ObjectIdentifier
	SignedData struct {
		Version          int
		Digests, Content asn1.RawValue
		Certificates     []asn1.RawValue `asn1:"tag:0"`
	} `asn1:"explicit,tag:0"`
}

// parseCertificates reads certificates or PKCS #7, each in DER or PEM. It skips what it cannot parse.
func parseCertificates(file []byte) []*x509.Certificate {
	certificates := parseDER(file)
	for block, rest := pem.Decode(file); block != nil; block, rest = pem.Decode(rest) {
		certificates = append(certificates, parseDER(block.Bytes)...)
	}
	return certificates[:min(len(certificates), maxPerFile)]
}

func parseDER(der []byte) (certificates []*x509.Certificate) {
	var bundle certificatesOnly
	parts := []asn1.RawValue{{FullBytes: der}}
	if _, err := asn1.Unmarshal(der, &bundle); err == nil {
		parts = bundle.SignedData.Certificates
	}

	for _, part := range parts {
		if certificate, err := x509.ParseCertificate(part.FullBytes); err == nil {
			certificates = append(certificates, certificate)
		}
	}
	return certificates
}
