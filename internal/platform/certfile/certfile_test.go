package certfile_test

import (
	"crypto/tls"
	"encoding/pem"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/go-logr/logr/testr"
	"go.uber.org/goleak"
	certutil "k8s.io/client-go/util/cert"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/certfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// issued is a certificate in PEM.
type issued struct{ leaf, issuer, key []byte }

func issue(t *testing.T) issued {
	t.Helper()
	chain, key, err := certutil.GenerateSelfSignedCertKey("localhost", nil, nil)
	must(t, err)
	leaf, issuer := pem.Decode(chain)
	return issued{pem.EncodeToMemory(leaf), issuer, key}
}

// rig follows tls.crt and tls.key of a folder.
type rig struct {
	t    *testing.T
	dir  string
	pair *certfile.Pair
}

func follow(t *testing.T, chain, key []byte) *rig {
	t.Helper()
	x := &rig{t: t, dir: t.TempDir()}
	x.write("tls.crt", chain)
	x.write("tls.key", key)
	var err error
	x.pair, err = certfile.Load(filepath.Join(x.dir, "tls.crt"),
		filepath.Join(x.dir, "tls.key"), clock.RealClock{}, testr.New(t))
	must(t, err)

	ended := make(chan error, 1)
	go func() { ended <- x.pair.Start(t.Context()) }()
	t.Cleanup(func() { must(t, <-ended) })
	return x
}

func (x *rig) write(name string, data []byte) {
	x.t.Helper()
	must(x.t, os.WriteFile(filepath.Join(x.dir, name), data, 0o600))
}

// comesTo waits until the chain is shown with its key, and the files count as accepted or not.
func (x *rig) comesTo(what string, chain, key []byte, accepted bool) {
	x.t.Helper()
	want, err := tls.X509KeyPair(chain, key)
	must(x.t, err)
	eventually.True(x.t, what, func() bool {
		got, err := x.pair.GetCertificate(nil)
		must(x.t, err)
		return reflect.DeepEqual(got.Certificate, want.Certificate) &&
			x.pair.NotAfter().Equal(want.Leaf.NotAfter) && x.pair.Accepted() == accepted
	})
}

func TestAChainChangesWhileItsLeafStays(t *testing.T) {
	t.Parallel()
	c := issue(t)
	x := follow(t, c.leaf, c.key)
	x.write("tls.crt", slices.Concat(c.leaf, c.issuer))
	x.comesTo("with its issuer", slices.Concat(c.leaf, c.issuer), c.key, true)
	written := time.Now()
	x.write("tls.crt", c.leaf)
	x.comesTo("without again", c.leaf, c.key, true)
	if took := time.Since(written); took < time.Second {
		t.Errorf("the leaf alone counted after %s: so would a chain that is being written", took)
	}
}

func TestFilesAreExchangedOneAfterTheOther(t *testing.T) {
	t.Parallel()
	one, two := issue(t), issue(t)
	x := follow(t, one.leaf, one.key)
	x.write("tls.crt", two.leaf)
	x.comesTo("a chain without its key", one.leaf, one.key, false)
	x.write("tls.key", two.key)
	x.comesTo("its key", two.leaf, two.key, true)
	x.write("tls.key", one.key)
	x.comesTo("a key without its chain", two.leaf, two.key, false)
	x.write("tls.crt", one.leaf)
	x.comesTo("its chain", one.leaf, one.key, true)
}

func TestAFileIsGoneForAWhile(t *testing.T) {
	t.Parallel()
	c := issue(t)
	x := follow(t, c.leaf, c.key)
	must(t, os.Remove(filepath.Join(x.dir, "tls.key")))
	x.comesTo("gone", c.leaf, c.key, false)
	x.write("tls.key", c.key)
	x.comesTo("back as it was", c.leaf, c.key, true)
}
