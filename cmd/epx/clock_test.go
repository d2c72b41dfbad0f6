//go:build linux

package main

import (
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// misdateAPIServerCertificate gives the API server a certificate with the dates that the releases up
// to 0.9.0 chose, if their clock was ahead by the given time.
func (u *user) misdateAPIServerCertificate(ahead time.Duration) {
	u.t.Helper()
	notBefore := time.Now().Add(ahead - time.Hour)
	c := selfsigned.New(x509.Certificate{
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}, NotBefore: notBefore, NotAfter: notBefore.AddDate(50, 0, 0),
	})

	path := filepath.Join(u.dir, "keys", "server")
	err := errors.Join(os.WriteFile(path+".crt", c.PEM, 0o600), os.WriteFile(path+".key", c.KeyPEM, 0o600))
	if err != nil {
		u.t.Fatal(err)
	}
}

func TestUp_StartsAndDestroysAfterAFirstStartWithAClockThatWasAhead(t *testing.T) {
	tier.Full(t, startsItsOwn)
	t.Parallel()
	u := withInstancesOfAnEarlierRun(t, 246)
	instances := u.processes()["egress-proxy"]

	u.misdateAPIServerCertificate(2 * time.Hour)
	u.up("--operator-arg=--installation-id=earlier")
	u.ready(3)
	u.epx("down")
	if now := u.processes()["egress-proxy"]; !slices.Equal(now, instances) {
		t.Errorf("the proxies are %v, want the same as before, %v", now, instances)
	}

	u.misdateAPIServerCertificate(365 * 24 * time.Hour)
	u.expect(0, "Deleted all instances and data.", "down", "--destroy")
	u.noInstanceIsLeft()
}
