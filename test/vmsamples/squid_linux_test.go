package vmsamples

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"encoding/base64"
	"encoding/pem"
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

func TestNftables_RestrictOnlySquid(t *testing.T) {
	guest, _ := newNetwork(t)
	account, err := user.Lookup("proxy")
	must(t, err)
	proxy, err := strconv.Atoi(account.Uid)
	must(t, err)

	// An IPv6 connection starts with neighbour discovery, whose packets the kernel sends on behalf
	// of no user.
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
	client := startSquid(t, withoutTLS)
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
	client := startSquid(t, withoutTLS)
	for range 1000 {
		request(t, client, "CONNECT "+public4+":80", "")
	}
}

// An operator that predates spec.tls leaves its variables in the user data.
func TestSquid_ServesPlainHTTPIfTheTLSVariablesAreNotSubstituted(t *testing.T) {
	request(t, startSquid(t, nil), "GET http://"+public4+"/", "")
}

func TestSquid_SpeaksOnlyTLSWithACertificate(t *testing.T) {
	for name, key := range map[string][]string{"ECDSA": ecdsaKey, "RSA": {"rsa:2048"}} {
		t.Run(name, func(t *testing.T) {
			cert := newCertificate(t, key...)
			client := startSquid(t, cert.variables())
			secure := func() net.Conn {
				conn := tls.Client(connect(t, client), &tls.Config{InsecureSkipVerify: true})
				must(t, conn.HandshakeContext(t.Context()))
				if block, _ := pem.Decode(cert.cert); !bytes.Equal(conn.ConnectionState().PeerCertificates[0].Raw, block.Bytes) {
					t.Fatal("Squid presents another certificate")
				}
				return conn
			}

			// The gateway keeps spare connections, which are used after later ones.
			spare := secure()
			_, err := send(secure(), "GET http://"+public4+"/", "")
			must(t, err)
			_, err = send(spare, "CONNECT "+public4+":80", "")
			must(t, err)
			_, err = send(spare, "GET /", "")
			must(t, err)

			if _, err := send(connect(t, client), "GET http://"+public4+"/", ""); err == nil {
				t.Error("Squid serves a request without TLS")
			}
		})
	}
}

// startSquid starts Squid in a guest as systemd does: as root, with a soft limit of 1,024
// descriptors. It returns the namespace from which clients connect.
func startSquid(t *testing.T, variables []string) *namespace {
	t.Helper()
	guest, client := newNetwork(t)
	config := filepath.Join(boot(t, variables, nil), "test.conf")
	must(t, os.WriteFile(config, []byte("include "+filepath.Join(filepath.Dir(config), "squid.conf")+
		"\npid_filename none\naccess_log none\ncache_log /dev/null\nnetdb_filename none\ndns_nameservers 127.0.0.1\n"), 0o644))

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

func connect(t *testing.T, client *namespace) net.Conn {
	t.Helper()
	conn, err := client.dial(t, 0, net.JoinHostPort(guest4, squidPort))
	must(t, err)
	must(t, conn.SetDeadline(time.Now().Add(30*time.Second)))
	return conn
}

// request sends a request to Squid on a new connection, which stays open, and returns the headers
// of its 200 response.
func request(t *testing.T, client *namespace, line, headers string) http.Header {
	t.Helper()
	header, err := send(connect(t, client), line, headers)
	must(t, err)
	return header
}

// send fails unless the response has the status 200.
func send(conn net.Conn, line, headers string) (http.Header, error) {
	_, err := fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: %s\r\nProxy-Authorization: Basic %s\r\n%s\r\n",
		line, public4, base64.StdEncoding.EncodeToString([]byte(username+":"+password)), headers)
	if err != nil {
		return nil, err
	}

	// With HEAD as the method, no body is read.
	response, err := http.ReadResponse(bufio.NewReader(conn), &http.Request{Method: http.MethodHead})
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", line, response.Status)
	}
	return response.Header, nil
}
