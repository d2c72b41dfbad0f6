package issuer

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// A crawler keeps the bundle that was published when it began. The second change begins with the
// files that the first one has left.
func TestChangeOfCA_FailsNoCrawlerThatReadsTheCAOnce(t *testing.T) {
	tier.Standard(t)
	installed.Need(t, "openssl")
	r := newRig(t)
	site := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "the page") }))
	site.TLS = &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return &tls.Config{Certificates: []tls.Certificate{*must(r.Certificate("127.0.0.1"))}}, nil
	}}
	site.StartTLS()
	defer site.Close()

	load := func(cert, key []byte) (bundle []byte) {
		ca := r.use(t, must(authority.Parse(cert, key)))
		eventually.True(t, "an intermediate of this CA", func() bool { return r.load().current.authority == ca.ID() })
		return ca.PEM()
	}

	oldCert, oldKey, err := authority.Generate(time.Now())
	if err != nil {
		t.Fatal(err)
	}
	for range 2 {
		before := load(oldCert, oldKey)
		newCert, newKey := followTheGuide(t, oldCert, oldKey)
		during := load(slices.Concat(newCert, oldCert), oldKey)
		fetch(t, site.URL, "after the first step", during)

		load(slices.Concat(newCert, oldCert), newKey)
		fetch(t, site.URL, "after the second step", before)
		if chain := must(r.Certificate("127.0.0.1")).Certificate; !bytes.Equal(encode(chain[len(chain)-1]), before) {
			t.Error("the chain does not end with the old CA, by which Chromium recognizes it")
		}

		after := load(newCert, newKey)
		fetch(t, site.URL, "after the third step", before, during, after)
		if !bytes.Equal(during, slices.Concat(after, before)) {
			t.Errorf("the bundles before, during and after the change are\n%s\n%s\n%s", before, during, after)
		}
		oldCert, oldKey = newCert, newKey
	}
}

// followTheGuide runs the commands of the installation guide that make the new CA.
func followTheGuide(t *testing.T, oldCert, oldKey []byte) (cert, key []byte) {
	t.Helper()
	_, section, _ := bytes.Cut(must(os.ReadFile("../../../docs/getting-started/install.md")), []byte("\n### Change the CA\n"))
	commands := regexp.MustCompile(`openssl (req|x509) (.*\\\n)*.*`).FindAll(section, 2)

	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "old.crt"), oldCert, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), "sh", "-euc", string(bytes.Join(commands, []byte("\n"))))
	cmd.Dir, cmd.Stdin = dir, bytes.NewReader(oldKey)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return must(os.ReadFile(filepath.Join(dir, "new.crt"))), must(os.ReadFile(filepath.Join(dir, "new.key")))
}

// pythonClient is as strict as Python 3.13 is by default.
const pythonClient = `import http.client, os, ssl, sys
c = ssl.create_default_context(cafile=os.environ["CA"])
c.verify_flags |= ssl.VERIFY_X509_STRICT
h = http.client.HTTPSConnection(sys.argv[1].removeprefix("https://"), context=c)
h.request("GET", "/")
print(h.getresponse().read())`

// fetch gets the page with each bundle, using Go and curl. The full tier adds slower clients.
func fetch(t *testing.T, url, when string, bundles ...[]byte) {
	t.Helper()
	for i, bundle := range bundles {
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(bundle)
		c := http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
		if response, err := c.Get(url); err != nil {
			t.Errorf("%s, Go with bundle %d: %v", when, i, err)
		} else {
			response.Body.Close()
		}

		file := filepath.Join(t.TempDir(), "ca.crt")
		if err := os.WriteFile(file, bundle, 0o600); err != nil {
			t.Fatal(err)
		}
		for name, args := range map[string][]string{
			"curl":    {"-sS", "--cacert", file},
			"wget":    {"-O-", "--ca-certificate", file},
			"python3": {"-c", pythonClient},
			"node":    {"-e", "require('https').get(process.argv[1], r => r.pipe(process.stdout))"},
		} {
			program, ok := installed.Find(t, name)
			if !ok || name != "curl" && !tier.All() {
				continue
			}
			cmd := exec.CommandContext(t.Context(), program, append(args, url)...)
			cmd.Env = append(os.Environ(), "no_proxy=127.0.0.1", "CA="+file, "NODE_EXTRA_CA_CERTS="+file)
			if out, _ := cmd.CombinedOutput(); !bytes.Contains(out, []byte("the page")) {
				t.Errorf("%s, %s with bundle %d: %s", when, name, i, out)
			}
		}
	}
}
