package servers

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// Squid starts a Squid on loopback with its stock settings for headers and caching, followed by the
// lines of settings. It skips the test if Squid is not installed.
func Squid(t *testing.T, settings string) netip.AddrPort {
	tier.Standard(t)
	squid := installed.Need(t, "squid")

	address := netip.MustParseAddrPort(ports.Address(t))
	dir, err := os.MkdirTemp("", "squid-") //nolint:usetesting // Squid drops root, and could not enter the parent of t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })

	config := filepath.Join(dir, "squid.conf")
	text := fmt.Sprintf("http_port %s\nvisible_hostname test\ndns_nameservers 127.0.0.1\npid_filename none\n"+
		"access_log none\ncache_log /dev/null\npinger_enable off\nnetdb_filename none\nshutdown_lifetime 0 seconds\n"+
		"%s\nhttp_access allow localhost\n",
		address, settings)
	if err := errors.Join(os.Chmod(dir, 0o755), os.WriteFile(config, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}

	cmd := exec.CommandContext(t.Context(), squid, "-N", "-n", fmt.Sprint("test", address.Port()), "-f", config)
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) } // lets it remove its shared memory
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })

	eventually.Succeeds(t, "Squid to listen", func() error {
		conn, err := new(net.Dialer).DialContext(t.Context(), "tcp", address.String())
		if err == nil {
			_ = conn.Close()
		}
		return err
	})
	return address
}
