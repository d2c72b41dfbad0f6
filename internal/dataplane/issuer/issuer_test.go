package issuer

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/go-logr/logr/funcr"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

func must[V any](v V, err error) V {
	if err != nil {
		panic(err)
	}
	return v
}

func newAuthority() *authority.Authority {
	cert, key, err := authority.Generate(time.Now())
	if err != nil {
		panic(err)
	}
	return must(authority.Parse(cert, key))
}

// rig is a running Issuer and the operator that it calls, which is away while ca is nil.
type rig struct {
	*Issuer
	ca              atomic.Pointer[authority.Authority]
	calls, failures atomic.Int32
}

func newRig(t *testing.T) *rig {
	r := &rig{}
	log := funcr.New(func(_, line string) {
		if strings.Contains(line, `"error"`) {
			r.failures.Add(1)
		}
	}, funcr.Options{})
	r.Issuer = New(Options{Log: log, Sign: func(_ context.Context, key []byte) ([][]byte, error) {
		r.calls.Add(1)
		if ca := r.ca.Load(); ca != nil {
			return ca.Sign(key, time.Now())
		}
		return nil, errors.New("dial 10.0.0.1: refused")
	}})

	go r.Run(t.Context())
	return r
}

func (r *rig) use(t *testing.T, ca *authority.Authority) *authority.Authority {
	t.Helper()
	r.ca.Store(ca)
	r.SetAuthority(ca.ID())
	if err := r.Await(t.Context()); err != nil {
		t.Fatal(err)
	}
	return ca
}

// verify checks the certificate for name as a client that trusts ca does, and returns the leaf.
func (r *rig) verify(t *testing.T, ca *authority.Authority, name string) *x509.Certificate {
	t.Helper()
	c, err := r.Certificate(name)
	if err != nil {
		t.Fatalf("%s: %v", name, err)
	}

	o := x509.VerifyOptions{DNSName: name, Roots: x509.NewCertPool(), Intermediates: x509.NewCertPool()}
	o.Roots.AppendCertsFromPEM(ca.PEM())
	o.Intermediates.AddCert(must(x509.ParseCertificate(c.Certificate[1])))
	leaf := must(x509.ParseCertificate(c.Certificate[0]))
	if _, err := leaf.Verify(o); err != nil {
		t.Fatalf("%s: %v", name, err)
	}
	if len(c.Certificate) != 3 || string(encode(c.Certificate[2])) != string(ca.PEM()) {
		t.Fatalf("%s: the chain does not end with the CA", name)
	}
	return leaf
}

func encode(der []byte) []byte {
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
}

// pass lets simulated time pass.
func pass(d time.Duration) {
	<-time.After(d)
	synctest.Wait()
}

var longName = strings.Repeat(strings.Repeat("a", 60)+".", 4) + "example"

func TestCertificate_SuitsEveryKindOfName(t *testing.T) {
	r := newRig(t)
	ca := r.use(t, newAuthority())
	for _, name := range []string{
		"shop.example", "SHOP.example.", "localhost", "a_b.example", "xn--bcher-kva.example", longName[:64], longName,
		"192.0.2.1", "2001:db8::1", "[2001:DB8::1]", "::ffff:192.0.2.1",
	} {
		if leaf := r.verify(t, ca, name); len(leaf.Subject.CommonName) > 64 || leaf.IsCA {
			t.Errorf("%s: subject %s, CA %t", name, leaf.Subject, leaf.IsCA)
		}
	}

	for _, name := range []string{
		"", ".", "*.example", "a..example", "bücher.example", "a\x00.example",
		"a b", "fe80::1%eth0", "a." + longName + ".a", "a:443",
	} {
		if _, err := r.Certificate(name); !errors.Is(err, ErrName) {
			t.Errorf("%q: %v", name, err)
		}
	}
}

func TestCertificate_PassesStrictVerificationByOpenSSL(t *testing.T) {
	tier.Standard(t)
	installed.Need(t, "openssl")

	r := newRig(t)
	r.use(t, newAuthority())
	for name, flag := range map[string]string{
		"shop.example": "-verify_hostname", longName: "-verify_hostname", "2001:db8::1": "-verify_ip",
	} {
		dir := t.TempDir()
		for n, der := range must(r.Certificate(name)).Certificate {
			if err := os.WriteFile(filepath.Join(dir, fmt.Sprint(n)), encode(der), 0o600); err != nil {
				t.Fatal(err)
			}
		}

		verify := exec.Command("openssl", "verify", "-x509_strict", "-purpose", "sslserver",
			"-auth_level", "2", flag, name, "-trusted", "2", "-untrusted", "1", "0")
		verify.Dir = dir
		if out, err := verify.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", name, err, out)
		}
	}
}

func TestRun_RenewsDaily(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		ca := r.use(t, newAuthority())
		for range 10 {
			leaf := r.verify(t, ca, "shop.example")
			if left := time.Until(leaf.NotAfter); left < 23*time.Hour || left > 48*time.Hour {
				t.Errorf("the leaf has %s left", left)
			}
			pass(7 * time.Hour)
		}

		if calls := r.calls.Load(); calls != 3 {
			t.Errorf("%d signing calls in 70 hours, want 3", calls)
		}
	})
}

func TestRun_KeepsTheIntermediateWhileTheOperatorIsAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		ca := r.use(t, newAuthority())
		pass(23 * time.Hour)
		r.ca.Store(nil)
		pass(24 * time.Hour)
		r.verify(t, ca, "new.example")
		pass(time.Hour)
		if _, err := r.Certificate("new.example"); err != ErrNoIntermediate ||
			r.Await(t.Context()) != ErrNoIntermediate {
			t.Errorf("after the intermediate has expired: %v", err)
		}
		if calls, logged := r.calls.Load(), r.failures.Load(); calls > 3000 || logged != 1 {
			t.Errorf("%d calls and %d logged failures in a day", calls, logged)
		}

		r.ca.Store(ca)
		pass(30 * time.Second)
		r.verify(t, ca, "new.example")
	})
}

func TestRun_FollowsAChangeOfCA(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRig(t)
		old, next := r.use(t, newAuthority()), newAuthority()
		r.ca.Store(nil)
		r.SetAuthority(next.ID())
		synctest.Wait()
		r.verify(t, old, "shop.example")
		r.ca.Store(next)
		pass(time.Second)
		r.verify(t, next, "shop.example")

		r.use(t, old)
		synctest.Wait()
		r.verify(t, old, "shop.example")

		r.SetAuthority("")
		if _, err := r.Certificate("shop.example"); err != ErrNoAuthority || r.Await(t.Context()) != ErrNoAuthority {
			t.Errorf("without a CA: %v", err)
		}
	})
}

func TestAwait_EndsWithAnErrorThatHidesTheCause(t *testing.T) {
	ca := newAuthority()
	otherKey := must(x509.MarshalPKIXPublicKey(must(newKey()).Public()))
	for name, sign := range map[string]func(context.Context, []byte) ([][]byte, error){
		"an error": func(context.Context, []byte) ([][]byte, error) {
			return nil, errors.New("dial 10.0.0.1: refused")
		},
		"no response": func(ctx context.Context, _ []byte) ([][]byte, error) { <-ctx.Done(); return nil, ctx.Err() },
		"no chain":    func(context.Context, []byte) ([][]byte, error) { return nil, nil },
		"garbage":     func(context.Context, []byte) ([][]byte, error) { return [][]byte{{1}, {2}}, nil },
		"another key": func(context.Context, []byte) ([][]byte, error) {
			return ca.Sign(otherKey, ca.NotAfter().Add(-time.Hour))
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			i := New(Options{Sign: sign})
			i.SetAuthority("id")
			brief, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()

			if err := i.Await(brief); err != ErrNoIntermediate {
				t.Errorf("before Run: %v", err)
			}

			go i.Run(t.Context())
			if err := i.Await(t.Context()); err != ErrNoIntermediate {
				t.Errorf("%s: %v", name, err)
			}
		})
	}
}

func TestCertificate_CachesTheMostRecentNames(t *testing.T) {
	r := newRig(t)
	r.cacheSize = 8
	r.use(t, newAuthority())
	get := func(name string) *tls.Certificate { return must(r.Certificate(name)) }
	busy, idle := get("busy.example"), get("idle.example")
	for n := range 20 {
		get(fmt.Sprint("host", n))
		if get("busy.example") != busy {
			t.Fatal("a name in use was signed again")
		}
	}

	if get("idle.example") == idle {
		t.Error("an idle name is still cached")
	}
}

func TestCertificate_BoundsMemoryFor100000Names(t *testing.T) {
	tier.Full(t, "it signs 100,000 certificates")
	r := newRig(t)
	ca := r.use(t, newAuthority())
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	before := heap()
	for n := range 100_000 {
		must(r.Certificate(fmt.Sprintf("host-%d.example", n)))
	}

	grown := heap() - before
	t.Logf("the heap has grown by %d KiB", grown>>10)
	if grown > 8<<20 {
		t.Error("want at most 8 MiB")
	}
	r.verify(t, ca, "host-0.example")
}
