package standalone

import (
	"bytes"
	"crypto/x509"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/host/publictls"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
)

func dirWithKeys(t *testing.T) Dir {
	d := Dir(t.TempDir())
	if err := os.Mkdir(d.path(keysDir), 0o700); err != nil {
		t.Fatal(err)
	}
	return d
}

// A certificate that needs no replacement also works if the clock is corrected while epx up runs.
func TestEnsureAPIServerKeys_KeepsItsCertificateWhenTheClockIsCorrected(t *testing.T) {
	d := dirWithKeys(t)
	first, err := d.ensureAPIServerKeys(time.Now().AddDate(1, 0, 0))
	if err != nil {
		t.Fatal(err)
	}

	if second, err := d.ensureAPIServerKeys(time.Now()); err != nil || !bytes.Equal(first, second) {
		t.Errorf("the certificate was replaced, or: %v", err)
	}
}

func TestEnsureSelfSigned_ReissuesACertificateFromAWrongClockWithItsPinAndAWarning(t *testing.T) {
	const host = "crawl.example"
	d := dirWithKeys(t)
	var warnings []string
	warn := func(sentence string) { warnings = append(warnings, sentence) }
	certFile, keyFile, err := d.ensureSelfSigned(host, warn)
	if err != nil {
		t.Fatal(err)
	}

	ahead := time.Now().AddDate(1, 0, 0)
	old := selfsigned.New(x509.Certificate{DNSNames: []string{host}, NotBefore: ahead, NotAfter: ahead.AddDate(10, 0, 0)})
	if err := errors.Join(os.WriteFile(certFile, old.PEM, 0o600), os.WriteFile(keyFile, old.KeyPEM, 0o600)); err != nil {
		t.Fatal(err)
	}
	want, err := publictls.Check(host, certFile, keyFile, ahead)
	if err != nil {
		t.Fatal(err)
	}

	if _, _, err := d.ensureSelfSigned(host, warn); err != nil {
		t.Fatal(err)
	}
	if pin, err := publictls.Check(host, certFile, keyFile, time.Now()); err != nil || pin != want {
		t.Errorf("the pin is %q (%v), want %q", pin, err, want)
	}
	if len(warnings) != 1 || !strings.Contains(warnings[0], "is not valid before") {
		t.Errorf("the warnings are %q, want one with the reason", warnings)
	}
}
