package operator

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/demovendor"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// TestPython_PackagePassesItsTestsFromAWheel runs clients/python/tests with each interpreter of
// TEST_PYTHON. The first one builds the wheel. TEST_PYTHON_ARGS is passed to unittest, as in "-k
// robots". The fleet is described in tests/rig.py.
func TestPython_PackagePassesItsTestsFromAWheel(t *testing.T) {
	t.Parallel()
	pythons := strings.Fields(os.Getenv("TEST_PYTHON"))
	if len(pythons) == 0 {
		t.Skip("runs in make test-python")
	}
	installed := installWheel(t, pythons[0])

	for i, python := range pythons {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			subnet := 210 + i
			x := startCrawl(t, subnet, 0, nil)
			x.providers = providersOf(x.local(subnet, 80))
			fatal(t, x.operator.stop(t))
			x.operator = x.startOperator(append(writeCA(t, t.TempDir()).flags(), loopbackAllowed)...)

			x.createPool(`{replicas: 5, rotation: {afterBans: 1, maxPerHour: 1000}, strategy: {maxSurge: 100%}}`)
			for n := range 5 {
				x.add(fmt.Sprint("fixed", n), x.localProxy(), rarelyProbed, attribute("kind", "fixed"))
			}
			x.createVendorProxy()
			x.createRotatingProxy()
			x.allReady()

			g := x.startGateway()
			site := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				io.WriteString(w, r.Header.Get("Proxy-Authorization"))
			}))
			t.Cleanup(site.Close)

			args := append([]string{"-B", "-m", "unittest", "-v"}, strings.Fields(os.Getenv("TEST_PYTHON_ARGS"))...)
			tests := exec.CommandContext(t.Context(), python, args...)
			tests.Dir = "../../clients/python/tests"
			tests.Env = append(os.Environ(), "PYTHONPATH="+installed, "EGRESS_API=http://"+x.operator.api, "DISCOVERY_TOKEN=t0ken-of-the-test",
				"EGRESS_GATEWAY="+g.url().String(), "TLS_SITE="+site.URL)
			out, err := tests.CombinedOutput()
			t.Logf("%s:\n%s", python, out)
			fatal(t, err)
		})
	}
}

// installWheel builds the wheel from a copy of the sources, and returns the directory into which it
// is installed.
func installWheel(t *testing.T, python string) string {
	dir := t.TempDir()
	install := exec.CommandContext(t.Context(), "bash", "-ec", `cp -RL ../../clients/python "$1/source"; cd "$1"; rm -rf source/build
		"$0" -m pip wheel --no-index --no-build-isolation ./source
		"$0" -m pip install --no-index --target installed egress_proxies-*.whl`, python, dir)
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("the wheel was not installed; hack/install python installs the tools: %v\n%s", err, out)
	}
	return filepath.Join(dir, "installed")
}

// createVendorProxy adds an External proxy whose credentials are not ASCII, and which refuses the
// host refused.test.
func (x *crawl) createVendorProxy() {
	const username, password = "jürgen", "pä€ss:w/rd@#"
	l := servers.Listen(x.T, servers.AnyPort)
	servers.Proxy(x.T, l, forwardproxy.Config{
		Authorize: forwardproxy.StaticCredentials(username, password),
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if strings.HasPrefix(address, "refused.test:") {
				return nil, forwardproxy.ErrDestinationRefused
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	})

	fatal(x.T, x.c.Create(x.Context(), x.credentials(username, password)))
	spec := v1alpha1.ProxySpec{Mode: v1alpha1.ModeExternal, Endpoint: &v1alpha1.Endpoint{Host: "127.0.0.1", Port: servers.Port(l)}, MaxConcurrentLeases: new(int32(1))}
	x.add("vendor", spec, rarelyProbed, authenticated, attribute("kind", "vendor"))
}

// createRotatingProxy adds the endpoint of a rotating vendor.
func (x *crawl) createRotatingProxy() {
	vendor, err := demovendor.Start(x.Context(), demovendor.Options{})
	fatal(x.T, err)
	x.Cleanup(vendor.Close)

	secret := x.credentials(demovendor.Username, demovendor.Password)
	secret.Name = "rotating"
	fatal(x.T, x.c.Create(x.Context(), secret))
	spec := v1alpha1.ProxySpec{
		Mode:     v1alpha1.ModeExternal,
		Endpoint: &v1alpha1.Endpoint{Host: "127.0.0.1", Port: int32(vendor.Address.Port())},
		Auth:     &v1alpha1.Auth{SecretRef: v1alpha1.SecretRef{Name: secret.Name}},
		Rotating: &v1alpha1.Rotating{Username: "customer-{username}-sessid-{id}"},
	}
	x.add("rotating", spec, rarelyProbed, attribute("kind", "rotating"))
}
