package sshtest

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"encoding/pem"
	"testing"

	"golang.org/x/crypto/ssh"
)

// Kind is an SSH key type.
type Kind string

// The supported key types.
const (
	Ed25519 Kind = "ed25519"
	ECDSA   Kind = "ecdsa"
	RSA     Kind = "rsa"
)

// Kinds returns all supported key types.
func Kinds() []Kind { return []Kind{Ed25519, ECDSA, RSA} }

// NewKey generates a private key of the given type.
func NewKey(t testing.TB, kind Kind) ssh.Signer {
	t.Helper()
	_, signer := NewKeyFile(t, kind, "")
	return signer
}

// NewKeyFile generates a private key and returns it both as the content of an OpenSSH key file and
// as a signer. An empty passphrase leaves the file unencrypted.
func NewKeyFile(t testing.TB, kind Kind, passphrase string) ([]byte, ssh.Signer) {
	t.Helper()
	key, err := generate(kind)
	if err != nil {
		t.Fatal(err)
	}

	signer, err := ssh.NewSignerFromKey(key)
	if err != nil {
		t.Fatal(err)
	}

	var block *pem.Block
	if passphrase == "" {
		block, err = ssh.MarshalPrivateKey(key, "")
	} else {
		block, err = ssh.MarshalPrivateKeyWithPassphrase(key, "", []byte(passphrase))
	}

	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(block), signer
}

func generate(kind Kind) (crypto.Signer, error) {
	switch kind {
	case ECDSA:
		return ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	case RSA:
		return rsa.GenerateKey(rand.Reader, 2048)
	default:
	}
	_, key, err := ed25519.GenerateKey(rand.Reader)
	return key, err
}

// Certify returns a certificate for key and the principals, signed by ca. If change is not nil, it
// can modify the certificate before it is signed.
func Certify(
	t testing.TB,
	ca ssh.Signer,
	key ssh.PublicKey,
	kind uint32,
	change func(*ssh.Certificate),
	principals ...string,
) *ssh.Certificate {
	t.Helper()
	cert := &ssh.Certificate{Key: key, CertType: kind, ValidPrincipals: principals, ValidBefore: ssh.CertTimeInfinity}
	if change != nil {
		change(cert)
	}
	if err := cert.SignCert(rand.Reader, ca); err != nil {
		t.Fatal(err)
	}
	return cert
}

// NewCertSigner returns a signer that presents cert, which must certify key.
func NewCertSigner(t testing.TB, cert *ssh.Certificate, key ssh.Signer) ssh.Signer {
	t.Helper()
	signer, err := ssh.NewCertSigner(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	return signer
}
