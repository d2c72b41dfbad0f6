package walk

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"k8s.io/client-go/util/cert"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/controlplane/assets"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// hostBehindNAT is a command that creates the network namespace of a host with one private address.
// The test's own namespace acts as that host's internet.
const hostBehindNAT = `mount -t tmpfs none /run && ip netns add host &&
  ip link add wan type veth peer name eth0 netns host &&
  ip address add 192.168.1.1/24 dev wan && ip address add 11.9.0.1/32 dev lo && ip link set wan up &&
  ip -n host address add 192.168.1.2/24 dev eth0 && ip -n host link set eth0 up && ip -n host link set lo up &&
  ip -n host route add default via 192.168.1.1 &&
  printf '127.0.0.1 localhost\n11.9.0.1 www.gstatic.com\n' >hosts && mount --bind hosts /etc/hosts`

func TestReadme_LeasesAProxyOnAHostWithOneAddress(t *testing.T) {
	root, env := readerEnvironment(t)
	require(t, "curl")

	controlPlane, err := assets.Ensure(t.Context(), os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	if !isolated.Inside() {
		isolated.Rerun(t)
		return
	}

	const page = "README.md"
	steps, err := stepsOf(filepath.Join(root, page))
	if err != nil || len(steps) == 0 {
		t.Fatalf("%d steps: %v", len(steps), err)
	}
	steps[len(steps)-1].want = []string{"…", `…"leaseID"…"madrid"…`, "…"}

	dir := t.TempDir()
	t.Cleanup(func() { destroyLeftovers(t, root, dir) })
	sh := newShell(t, dir, slices.Concat(env, []string{"XDG_DATA_HOME=" + dir, "KUBEBUILDER_ASSETS=" + controlPlane, "SSL_CERT_FILE=" + serveProbePage(t)}))
	step{command: fmt.Sprintf("ln -s '%s/bin' bin && %s", root, hostBehindNAT)}.check(t, sh, page)
	fmt.Fprintln(sh.in, "exec ip netns exec host bash -o pipefail")

	for _, st := range append(steps, step{command: "bin/epx down --destroy"}) {
		st.check(t, sh, page)
	}
}

// serveProbePage stands in for the default probe URL, and returns the file with its certificate.
func serveProbePage(t *testing.T) string {
	t.Helper()
	site := servers.Unstarted(t, ":443", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	return startTLS(t, site, "www.gstatic.com")
}

// startTLS starts a site with a new certificate for host, and returns the file with that certificate.
func startTLS(t *testing.T, site *httptest.Server, host string) string {
	t.Helper()
	chain, key, err := cert.GenerateSelfSignedCertKey(host, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	pair, err := tls.X509KeyPair(chain, key)
	if err != nil {
		t.Fatal(err)
	}

	ca := filepath.Join(t.TempDir(), "ca.pem")
	if err := os.WriteFile(ca, chain, 0o600); err != nil {
		t.Fatal(err)
	}

	site.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	site.StartTLS()
	return ca
}
