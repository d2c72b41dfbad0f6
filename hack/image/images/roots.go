package images

import (
	"bytes"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"

	"golang.org/x/crypto/x509roots/fallback/bundle"
)

// readRoots returns the certificates in file, in PEM form. If file is empty, it returns Mozilla's
// roots from the Go module that go.mod pins. The image then does not depend on the build host, and
// changing the trusted roots requires a commit.
func readRoots(file string) ([]byte, error) {
	if file == "" {
		return mozillaRoots()
	}

	data, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	kept, err := onlyCertificates(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return kept, nil
}

// mozillaRoots returns Mozilla's roots, except those that are trusted only under a constraint,
// which PEM cannot express.
func mozillaRoots() ([]byte, error) {
	var out bytes.Buffer
	for root := range bundle.Roots() {
		if root.Constraint != nil {
			continue
		}
		if err := pem.Encode(&out, &pem.Block{Type: "CERTIFICATE", Bytes: root.Certificate}); err != nil {
			return nil, err
		}
	}
	return onlyCertificates(out.Bytes())
}

// onlyCertificates validates the certificates of a PEM bundle, and returns them without any
// surrounding text. The same certificates thus give the same bytes, whatever a distribution writes
// around them. Any other PEM block is an error, so a key never gets into an image.
func onlyCertificates(bundle []byte) ([]byte, error) {
	var out bytes.Buffer
	for block, rest := pem.Decode(bundle); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			return nil, fmt.Errorf("a %s among the certificates", block.Type)
		}
		if _, err := x509.ParseCertificate(block.Bytes); err != nil {
			return nil, err
		}
		if err := pem.Encode(&out, &pem.Block{Type: block.Type, Bytes: block.Bytes}); err != nil {
			return nil, err
		}
	}

	if out.Len() == 0 {
		return nil, errors.New("no certificate in it")
	}
	return out.Bytes(), nil
}
