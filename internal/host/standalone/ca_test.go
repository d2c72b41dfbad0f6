package standalone

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

func TestEnsureCA_RepairsOnlyItsOwnCAFromAWrongClock(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, tc := range []struct {
		name     string
		years    int
		repaired bool
	}{{"egress-proxies inspection CA A", 1, true}, {"egress-proxies inspection CA B", -20, true}, {"the user's own CA", 1, false}} {
		key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
		check(err)
		then := time.Now().AddDate(tc.years, 0, 0)
		template := &x509.Certificate{Subject: pkix.Name{CommonName: tc.name}, NotBefore: then, NotAfter: then.AddDate(10, 0, 0), IsCA: true, BasicConstraintsValid: true}
		der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
		check(err)
		keyDER, err := x509.MarshalPKCS8PrivateKey(key)
		check(err)
		keyPEM := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})
		d := Dir(t.TempDir())
		check(os.MkdirAll(filepath.Dir(d.caKey()), 0o700))
		check(writeFile(d.caKey(), keyPEM))
		check(writeFile(d.caCertificate(), pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))

		check(d.ensureCA())

		certPEM, err := os.ReadFile(d.caCertificate())
		check(err)
		ca, err := authority.Parse(certPEM, keyPEM)
		check(err)
		public, err := x509.MarshalPKIXPublicKey(key.Public())
		check(err)
		chain, err := ca.Sign(public, time.Now())
		if (err == nil) != tc.repaired {
			t.Errorf("%s: signing: %v", tc.name, err)
		}
		if err != nil {
			continue
		}
		if intermediate, err := x509.ParseCertificate(chain[0]); err != nil || intermediate.Issuer.CommonName != tc.name {
			t.Errorf("%s: the CA has lost its name: %v", tc.name, err)
		}
	}
}
