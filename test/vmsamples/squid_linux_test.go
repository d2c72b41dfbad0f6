package vmsamples

import (
	"bufio"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
)

const username, password = "crawler", "change-me"

func TestNftables_RestrictOnlySquid(t *testing.T) {
	guest, _ := newNetwork(t)
	account, err := user.Lookup("proxy")
	must(t, err)
	proxy, err := strconv.Atoi(account.Uid)
	must(t, err)
	// An IPv6 connection starts with neighbour discovery, whose packets the kernel sends on behalf of no user.
	for address, public := range map[string]bool{public4: true, public6: true, private4: false, private6: false, own4: false, own6: false} {
		address = net.JoinHostPort(address, "80")
		if _, err := guest.dial(t, 0, address); err != nil {
			t.Errorf("root cannot connect: %v", err)
		}
		if _, err := guest.dial(t, proxy, address); (err == nil) != public {
			t.Errorf("Squid's user connects to %s with error %v, want success to be %t", address, err, public)
		}
	}
}

func TestSquid_ForwardsCacheControlUnchanged(t *testing.T) {
	client := startSquid(t)
	for _, sent := range []string{"", "no-cache", "max-age=0", "no-store, no-transform", `extension="a b%"`} {
		header := ""
		if sent != "" {
			header = "Cache-Control: " + sent + "\r\n"
		}
		saw := request(t, client, "GET http://"+public4+"/", header).Values("Saw-Cache-Control")
		if strings.Join(saw, "\n") != sent || sent == "" && len(saw) > 0 {
			t.Errorf("the client sent Cache-Control %q and the target saw %q", sent, saw)
		}
	}
}

// A tunnel takes two descriptors, so systemd's default of 1,024 is enough for about 500.
func TestSquid_HoldsAThousandTunnels(t *testing.T) {
	client := startSquid(t)
	for range 1000 {
		request(t, client, "CONNECT "+public4+":80", "")
	}
}

// startSquid starts Squid in a guest as systemd does: as root, with a soft limit of 1,024 descriptors. It returns the namespace
// from which clients connect.
func startSquid(t *testing.T) *namespace {
	t.Helper()
	guest, client := newNetwork(t)
	dir, err := os.MkdirTemp("", "epx-sample-") //nolint:usetesting // Squid's user cannot enter t.TempDir
	must(t, err)
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	must(t, os.Chmod(dir, 0o755))
	hash, err := exec.CommandContext(t.Context(), "openssl", "passwd", "-6", password).Output()
	must(t, err)
	passwd, config := filepath.Join(dir, "passwd"), filepath.Join(dir, "squid.conf")
	must(t, os.WriteFile(passwd, append([]byte(username+":"), hash...), 0o644))
	must(t, os.WriteFile(config, []byte(strings.ReplaceAll(templateFile(t, "/etc/squid/squid.conf"), "/etc/squid/passwd", passwd)+
		"pid_filename none\naccess_log none\ncache_log /dev/null\nnetdb_filename none\ndns_nameservers 127.0.0.1\n"), 0o644))

	var log strings.Builder
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -Sn 1024 && exec squid -N -d 1 -f "$0"`, config)
	cmd.Stderr = &log
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGINT) }
	cmd.WaitDelay = 10 * time.Second
	must(t, guest.do(cmd.Start))
	t.Cleanup(func() {
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("Squid's log:\n%.4000s", &log)
		}
	})
	eventually.Succeeds(t, "Squid listens", func() error {
		_, err := client.dial(t, 0, net.JoinHostPort(guest4, squidPort))
		return err
	})
	return client
}

// request sends a request to Squid on a new connection, which stays open, and returns the headers of its 200 response.
func request(t *testing.T, client *namespace, line, headers string) http.Header {
	t.Helper()
	conn, err := client.dial(t, 0, net.JoinHostPort(guest4, squidPort))
	must(t, err)
	must(t, conn.SetDeadline(time.Now().Add(30*time.Second)))
	_, err = fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: %s\r\nProxy-Authorization: Basic %s\r\n%s\r\n",
		line, public4, base64.StdEncoding.EncodeToString([]byte(username+":"+password)), headers)
	must(t, err)
	response, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodHead}) // No body is read.
	must(t, err)
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s", line, response.Status)
	}
	return response.Header
}
