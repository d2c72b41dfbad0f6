package standalone

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/atomicfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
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
	}{
		{"egress-proxies inspection CA A", 1, true},
		{"egress-proxies inspection CA B", -20, true},
		{"the user's own CA", 1, false},
	} {
		then := time.Now().AddDate(tc.years, 0, 0)
		old := selfsigned.New(x509.Certificate{
			Subject: pkix.Name{CommonName: tc.name}, NotBefore: then,
			NotAfter: then.AddDate(10, 0, 0), IsCA: true, BasicConstraintsValid: true,
		})
		d := Dir(t.TempDir())
		check(os.MkdirAll(filepath.Dir(d.caKey()), 0o700))
		check(atomicfile.WriteExclusive(d.caKey(), old.KeyPEM))
		check(atomicfile.WriteExclusive(d.caCertificate(), old.PEM))

		warned := false
		check(d.ensureCA(func(string) { warned = true }))
		if warned != tc.repaired {
			t.Errorf("%s: the user was warned: %t", tc.name, warned)
		}

		certPEM, err := os.ReadFile(d.caCertificate())
		check(err)
		ca, err := authority.Parse(certPEM, old.KeyPEM)
		check(err)
		chain, err := ca.Sign(old.Leaf.RawSubjectPublicKeyInfo, time.Now())
		if (err == nil) != tc.repaired {
			t.Errorf("%s: signing: %v", tc.name, err)
		}
		if err != nil {
			continue
		}
		if intermediate, err := x509.ParseCertificate(chain[0]); err != nil ||
			intermediate.Issuer.CommonName != tc.name {
			t.Errorf("%s: the CA has lost its name: %v", tc.name, err)
		}
	}
}
