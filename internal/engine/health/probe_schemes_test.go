package health

import (
	"crypto/tls"
	"encoding/pem"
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
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxytls"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// startProgram runs a real proxy with the credentials user:secret. {port} and {dir} are replaced in
// args and in the file {dir}/conf.
func startProgram(t *testing.T, name, config string, args ...string) int32 {
	t.Helper()
	path := installed.Need(t, name)

	dir, port := t.TempDir(), ports.Reserve(t)
	fill := strings.NewReplacer("{port}", fmt.Sprint(port), "{dir}", dir).Replace
	if err := os.WriteFile(filepath.Join(dir, "conf"), []byte(fill(config)), 0o600); err != nil {
		t.Fatal(err)
	}

	cmd := exec.Command(path, strings.Fields(fill(strings.Join(args, " ")))...)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Process.Kill()
		cmd.Wait()
	})

	eventually.Succeeds(t, name+" listens", func() error {
		c, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
		if err == nil {
			c.Close()
		}
		return err
	})
	return int32(port)
}

// terminateTLS puts TLS in front of a port.
func terminateTLS(t *testing.T, config *tls.Config, port int32) int32 {
	return serve(t, func(c net.Conn) { servers.Relay(tls.Server(c, config), fmt.Sprint("127.0.0.1:", port), nil) }).Port
}

func TestProbe_WorksThroughRealProxiesOfEachScheme(t *testing.T) {
	tier.Standard(t)
	echo := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "198.51.100.7") })
	plain, secure := httptest.NewServer(echo), httptest.NewTLSServer(echo)
	defer plain.Close()
	defer secure.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: secure.Certificate().Raw})
	tiny := startProgram(t, "tinyproxy",
		"Port {port}\nListen 127.0.0.1\nBasicAuth user secret\nLogLevel Critical\n", "-d -c {dir}/conf")
	socks := startProgram(t, "microsocks", "", "-i 127.0.0.1 -p {port} -u user -P secret")
	squid := startProgram(t, "squid",
		"http_port 127.0.0.1:{port}\nhttp_access allow all\naccess_log none\ncache_log /dev/null\npid_filename none\n"+
			"cache deny all\npinger_enable off\ndns_nameservers 127.0.0.1\nvisible_hostname squid.test\n", "-N -n schemes{port} -f {dir}/conf")
	overTLS := terminateTLS(t, secure.TLS, squid)

	const ok = v1alpha1.ReasonProbeSucceeded
	trusted := &v1alpha1.EndpointTLS{CABundle: ca}
	for name, tc := range map[string]struct {
		scheme   string
		port     int32
		tls      *v1alpha1.EndpointTLS
		password string
		want     string
	}{
		"tinyproxy":                {"http", tiny, nil, "secret", ok},
		"squid":                    {"http", squid, nil, "secret", ok},
		"squid over TLS":           {"https", overTLS, trusted, "secret", ok},
		"microsocks":               {"socks5", socks, nil, "secret", ok},
		"microsocks, bad password": {"socks5", socks, nil, "wrong", v1alpha1.ReasonProxyAuthFailed},
		"unknown authority":        {"https", overTLS, nil, "secret", v1alpha1.ReasonTLSFailed},
		"another server name": {
			"https", overTLS, &v1alpha1.EndpointTLS{CABundle: ca, ServerName: "other.test"},
			"secret", v1alpha1.ReasonTLSFailed,
		},
		"plain port taken for TLS":  {"https", squid, trusted, "secret", v1alpha1.ReasonTLSFailed},
		"HTTP port taken for SOCKS": {"socks5", squid, nil, "secret", v1alpha1.ReasonTimeout},
	} {
		timeout := eventually.DefaultLimit
		if tc.want == v1alpha1.ReasonTimeout {
			timeout = 100 * time.Millisecond
		}

		for _, url := range []string{plain.URL, secure.URL} {
			r := NewProber(ProberOptions{}).Probe(t.Context(), Target{
				Endpoint: fleet.Endpoint{Scheme: tc.scheme, Host: "127.0.0.1", Port: tc.port}, TLS: tc.tls,
				Credentials: &provider.Credentials{Username: "user", Password: tc.password},
				Probe:       v1alpha1.Probe{URL: url, CABundle: ca, ObserveExit: true, Timeout: timeout},
			})
			if r.Reason != tc.want || r.OK && r.Exit != "198.51.100.7" {
				t.Errorf("%s, %s: got %+v, want %s", name, url, r, tc.want)
			}
		}
	}

	other, err := proxytls.NewSecret("")
	if err != nil {
		t.Fatal(err)
	}
	for pinned, want := range map[string]string{
		string(ca): ok, string(other.Data["tls.crt"]): v1alpha1.ReasonTLSFailed,
	} {
		r := NewProber(ProberOptions{}).Probe(t.Context(), Target{
			Endpoint: fleet.Endpoint{Scheme: "https", Host: "127.0.0.1", Port: overTLS, Certificate: pinned},
			Probe:    v1alpha1.Probe{URL: plain.URL, Timeout: eventually.DefaultLimit},
		})
		if r.Reason != want {
			t.Errorf("with a pinned certificate: got %+v, want %s", r, want)
		}
	}
}
