package health

import (
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// cachingSquid starts a Squid that caches in memory and returns its address.
func cachingSquid(t *testing.T) netip.AddrPort {
	tier.Standard(t)
	squid, err := exec.LookPath("squid")
	if err != nil {
		t.Skip("squid is not installed; hack/install test installs it")
	}

	address := netip.MustParseAddrPort(ports.Address(t))
	dir, err := os.MkdirTemp("", "squid-") //nolint:usetesting // Squid drops root, and could not enter the parent of t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })

	config := filepath.Join(dir, "squid.conf")
	text := fmt.Sprintf("http_port %s\nvisible_hostname test\nhttp_access allow localhost\ndns_nameservers 127.0.0.1\npid_filename none\n"+
		"access_log none\ncache_log /dev/null\npinger_enable off\nnetdb_filename none\n", address)
	if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(config, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}

	cmd := exec.CommandContext(t.Context(), squid, "-N", "-n", fmt.Sprint("probe", address.Port()), "-f", config)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets it remove its shared memory
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cmd.Wait() })

	eventually.Succeeds(t, "Squid to listen", func() error {
		conn, err := net.Dial("tcp", address.String())
		if err == nil {
			conn.Close()
		}
		return err
	})
	return address
}

func TestProbe_IsNotServedFromTheProxysCache(t *testing.T) {
	squid := cachingSquid(t)
	var hits atomic.Int32
	origin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		hits.Add(1)
		w.Header().Set("Cache-Control", "public, max-age=3600")
		fmt.Fprint(w, "ok")
	}))
	defer origin.Close()

	crawler := http.Client{Transport: &http.Transport{
		Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: squid.String()}), DisableKeepAlives: true,
	}}
	eventually.True(t, "Squid to cache the page", func() bool {
		before := hits.Load()
		res, err := crawler.Get(origin.URL)
		return err == nil && res.Body.Close() == nil && res.StatusCode == http.StatusOK && hits.Load() == before
	})

	target := Target{
		Endpoint: fleet.Endpoint{Scheme: "http", Host: squid.Addr().String(), Port: int32(squid.Port())},
		Probe:    v1alpha1.Probe{URL: origin.URL, Timeout: time.Minute},
	}

	prober := NewProber(ProberOptions{})
	if r := prober.Probe(t.Context(), target); !r.OK {
		t.Fatalf("with the origin up: %+v", r)
	}

	origin.Close()
	if r := prober.Probe(t.Context(), target); r.OK {
		t.Error("the probe passes although the origin has stopped")
	}
}
