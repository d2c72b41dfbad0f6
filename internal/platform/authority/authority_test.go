package authority_test

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

var now = time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)

func must[V any](v V, err error) V {
	if err != nil {
		panic(err)
	}
	return v
}

func generate(t testing.TB) (cert, key []byte) {
	t.Helper()
	cert, key, err := authority.Generate(now)
	if err != nil {
		t.Fatal(err)
	}
	return cert, key
}

func publicKey(curve elliptic.Curve) []byte {
	return must(x509.MarshalPKIXPublicKey(must(ecdsa.GenerateKey(curve, rand.Reader)).Public()))
}

// selfSigned returns a CA for key that change has modified.
func selfSigned(key crypto.Signer, change func(*x509.Certificate)) []byte {
	c := &x509.Certificate{
		Subject: pkix.Name{CommonName: "own"}, NotBefore: now,
		NotAfter: now.AddDate(1, 0, 0), IsCA: true, BasicConstraintsValid: true,
	}
	change(c)
	return pem.EncodeToMemory(&pem.Block{
		Type: "CERTIFICATE", Bytes: must(x509.CreateCertificate(rand.Reader, c, c, key.Public(), key)),
	})
}

func ownKey() (*ecdsa.PrivateKey, []byte) {
	key := must(ecdsa.GenerateKey(elliptic.P256(), rand.Reader))
	return key, pem.EncodeToMemory(&pem.Block{Type: "EC PRIVATE KEY", Bytes: must(x509.MarshalECPrivateKey(key))})
}

func TestSign_LimitsTheIntermediate(t *testing.T) {
	a := must(authority.Parse(generate(t)))
	chain := must(a.Sign(publicKey(elliptic.P256()), now))
	c, ca := must(x509.ParseCertificate(chain[0])), must(x509.ParseCertificate(chain[1]))
	if err := c.CheckSignatureFrom(ca); err != nil {
		t.Fatal(err)
	}
	if !c.IsCA || !c.MaxPathLenZero || !slices.Equal(c.ExtKeyUsage, []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}) {
		t.Errorf("CA %t, path length %d, usages %v", c.IsCA, c.MaxPathLen, c.ExtKeyUsage)
	}
	if !c.NotAfter.Equal(now.Add(48*time.Hour)) || !c.NotBefore.Before(now) {
		t.Errorf("valid from %s to %s", c.NotBefore, c.NotAfter)
	}

	last := must(x509.ParseCertificate(must(a.Sign(publicKey(elliptic.P256()), ca.NotAfter.Add(-time.Hour)))[0]))
	if !last.NotAfter.Equal(ca.NotAfter) {
		t.Errorf("the intermediate expires at %s, and the CA at %s", last.NotAfter, ca.NotAfter)
	}
	for _, when := range []time.Time{ca.NotAfter, ca.NotBefore.AddDate(0, 0, -1)} {
		if _, err := a.Sign(publicKey(elliptic.P256()), when); err == nil ||
			!strings.Contains(err.Error(), "valid only from") {
			t.Errorf("signing at %s: %v", when, err)
		}
	}
}

func TestSign_RejectsOtherKeys(t *testing.T) {
	a := must(authority.Parse(generate(t)))
	edwards, _, _ := ed25519.GenerateKey(rand.Reader)
	for _, key := range [][]byte{
		nil, []byte("text"), publicKey(elliptic.P224()), must(x509.MarshalPKIXPublicKey(edwards)),
	} {
		if _, err := a.Sign(key, now); !errors.Is(err, authority.ErrPublicKey) {
			t.Errorf("key %x: %v", key, err)
		}
	}
}

func TestParse_PublishesAllCertificatesAndSignsWithTheMatchingOne(t *testing.T) {
	oldCert, oldKey := generate(t)
	newCert, newKey := generate(t)
	for _, pair := range [][2][]byte{{oldCert, oldKey}, {newCert, newKey}} {
		a := must(authority.Parse(slices.Concat([]byte("a comment\n"), oldCert, pair[1], newCert), pair[1]))
		if !bytes.Equal(a.PEM(), slices.Concat(oldCert, newCert)) {
			t.Errorf("published:\n%s", a.PEM())
		}

		signer, _ := pem.Decode(pair[0])
		if chain := must(a.Sign(publicKey(elliptic.P256()), now)); !bytes.Equal(chain[1], signer.Bytes) {
			t.Error("the other certificate has signed")
		}
		if a.ID() != must(authority.Parse(pair[0], pair[1])).ID() {
			t.Error("the ID depends on a certificate that does not sign")
		}
	}

	if must(authority.Parse(oldCert, oldKey)).ID() == must(authority.Parse(newCert, newKey)).ID() {
		t.Error("two CAs have one ID")
	}
}

func TestParse_PrefersTheRenewedCertificateOfAKey(t *testing.T) {
	key, keyPEM := ownKey()
	later := now.AddDate(5, 0, 0)
	first, renewed := selfSigned(key, func(*x509.Certificate) {}), selfSigned(key, func(c *x509.Certificate) {
		c.NotAfter = later
	})
	for _, file := range [][]byte{slices.Concat(first, renewed), slices.Concat(renewed, first)} {
		if got := must(authority.Parse(file, keyPEM)).NotAfter(); !got.Equal(later) {
			t.Errorf("the signer expires at %s", got)
		}
	}
}

func TestParse_NamesWhatIsWrong(t *testing.T) {
	cert, key := generate(t)
	other, _ := generate(t)
	own, ownPEM := ownKey()
	for want, files := range map[string][2][]byte{
		"no PEM certificate":    {key, key},
		"no PEM private key":    {cert, key[:len(key)/2]},
		"matches none":          {other, key},
		"incomplete or damaged": {slices.Concat(cert, other[:len(other)/2]), key},
		"invalid certificate":   {pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("text")}), key},
		"more than 16":          {bytes.Repeat(cert, 17), key},
		"encrypted": {
			cert, pem.EncodeToMemory(&pem.Block{Type: "ENCRYPTED PRIVATE KEY", Bytes: []byte("text")}),
		},
		"not a CA at position 2": {
			slices.Concat(cert, selfSigned(own, func(c *x509.Certificate) { c.IsCA = false })), key,
		},
		"path length 0": {selfSigned(own, func(c *x509.Certificate) { c.MaxPathLenZero = true }), ownPEM},
		"lacks keyCertSign": {
			selfSigned(own, func(c *x509.Certificate) { c.KeyUsage = x509.KeyUsageDigitalSignature }), ownPEM,
		},
	} {
		if _, err := authority.Parse(files[0], files[1]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func FuzzParse(f *testing.F) {
	cert, key := generate(f)
	f.Add(cert, key)
	f.Add(slices.Concat(key, cert), slices.Concat(cert, key))
	f.Fuzz(func(t *testing.T, cert, key []byte) {
		a, err := authority.Parse(cert, key)
		if err != nil {
			return
		}
		if again, err := authority.Parse(a.PEM(), key); err != nil ||
			again.ID() != a.ID() || bytes.Contains(a.PEM(), []byte("PRIVATE KEY")) {
			t.Errorf("published %q, which parses with %v", a.PEM(), err)
		}
	})
}
