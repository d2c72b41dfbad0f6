package through

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/issuer"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
)

// servedChain starts a gateway's issuer, which gets an intermediate of its own, and returns the
// chain that it serves.
func servedChain(t *testing.T, ca *authority.Authority) (chain []*x509.Certificate) {
	t.Helper()
	gateway := issuer.New(issuer.Options{
		Sign: func(_ context.Context, key []byte) ([][]byte, error) { return ca.Sign(key, time.Now()) },
	})
	gateway.SetAuthority(ca.ID())
	go gateway.Run(t.Context())
	_ = gateway.Await(t.Context())

	served, err := gateway.Certificate("shop.example")
	if err != nil {
		t.Fatal(err)
	}

	chain, err = x509.ParseCertificates(slices.Concat(served.Certificate...))
	if err != nil {
		t.Fatal(err)
	}
	return chain
}

func generatedCA(t *testing.T) (*authority.Authority, *x509.Certificate) {
	t.Helper()
	certificate, key, err := authority.Generate(time.Now())
	if err != nil {
		t.Fatal(err)
	}

	ca, err := authority.Parse(certificate, key)
	if err != nil {
		t.Fatal(err)
	}

	published, err := authority.ParseCertificates(certificate)
	if err != nil {
		t.Fatal(err)
	}
	return ca, published[0]
}

// accepts applies Chromium's rule to the flags.
func accepts(args string, chain ...*x509.Certificate) bool {
	_, list, _ := strings.Cut(args, " --ignore-certificate-errors-spki-list=")
	return slices.ContainsFunc(chain, func(c *x509.Certificate) bool {
		hash := sha256.Sum256(c.RawSubjectPublicKeyInfo)
		return slices.Contains(strings.Split(list, ","), base64.StdEncoding.EncodeToString(hash[:]))
	})
}

func TestChromiumArgs_MatchEveryIntermediateOfThePublishedCAs(t *testing.T) {
	current, currentCertificate := generatedCA(t)
	next, nextCertificate := generatedCA(t)
	foreign, _ := generatedCA(t)
	args := ChromiumArgs("http://127.0.0.1:1", []*x509.Certificate{currentCertificate, nextCertificate})
	for i, ca := range []*authority.Authority{current, current, next} {
		if !accepts(args, servedChain(t, ca)...) {
			t.Errorf("the chain of gateway %d does not match %s", i, args)
		}
	}

	if accepts(args, servedChain(t, foreign)...) {
		t.Errorf("the chain of another installation matches %s", args)
	}
}

func TestChromiumArgs_LeaveOutTheParentOfACA(t *testing.T) {
	ca, parent := generatedCA(t)
	child := servedChain(t, ca)[1]
	if args := ChromiumArgs("http://127.0.0.1:1", []*x509.Certificate{child, parent}); !accepts(args, child) ||
		accepts(args, parent) {
		t.Errorf("want only the child's key in %s", args)
	}
}

func TestChromiumArgs_IgnoreNoErrorsWithoutInspection(t *testing.T) {
	if args := ChromiumArgs("http://127.0.0.1:1", nil); strings.Contains(args, "ignore") {
		t.Errorf("the flags are %s", args)
	}
}
