// Package publicsite serves a site on several ports of an address that looks public, beside a
// proxy. It works only in the namespaces of package isolated, because it changes the addresses of
// loopback and /etc/hosts.
package publicsite

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/isolated"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/selfsigned"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

const (
	// Address is the site's. It is reserved for documentation, like the next two.
	Address = "203.0.113.10"
	// Address6 is the site's too.
	Address6 = "2001:db8::10"
	// SpareAddress is for another server of the test.
	SpareAddress = "203.0.113.20"
	// Exit is the address from which the proxy connects.
	Exit = "127.0.77.1"
)

// Site responds with "proxied" or "direct", and a line break. Its names are site.test, own.test and test.
// It has HTTP on ports 80, 8080 and 9080, and HTTPS on 443, 8443 and 9443. The proxy refuses the last.
type Site struct {
	// Dir is a directory that every user can read.
	Dir string
	// Flags give epx the proxy, and make it trust the site.
	Flags []string
	// CAFile has the site's certificate.
	CAFile string

	mu sync.Mutex
	// requests has the paths of the requests, by the response that they have got.
	requests map[string][]string
	handlers map[string]http.HandlerFunc
}

// Start serves until the test ends.
func Start(t *testing.T) *Site {
	t.Helper()
	if !isolated.Inside() {
		t.Fatal("the site needs isolated.Rerun")
	}

	s := &Site{Dir: t.TempDir(), requests: map[string][]string{}, handlers: map[string]http.HandlerFunc{}}
	names := []string{"site.test", "own.test", "test"}
	hosts := s.Write(t, "hosts", "127.0.0.1 localhost\n"+Address+" "+strings.Join(names, " ")+"\n")
	const setUp = `chmod 755 "$1" "$1/.." && mount --bind "$2" /etc/hosts &&
		ip address add "$3" dev lo && ip address add "$4" dev lo && ip address add "$5" dev lo nodad`
	if out, err := exec.Command("sh", "-c", setUp, "sh", s.Dir, hosts, Address, SpareAddress, Address6).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}

	signed := selfsigned.New(x509.Certificate{
		Subject: pkix.Name{CommonName: names[0]}, DNSNames: names, IPAddresses: []net.IP{net.ParseIP(Address)},
	})
	s.CAFile = s.Write(t, "site.crt", string(signed.PEM))
	for _, address := range []string{Address, Address6} {
		for plain, secure := range map[string]string{"80": "443", "8080": "8443", "9080": "9443"} {
			servers.Site(t, net.JoinHostPort(address, plain), s.serve)
			server := servers.Unstarted(t, net.JoinHostPort(address, secure), s.serve)
			server.TLS = signed.Config()
			server.StartTLS()
		}
	}

	proxy := servers.Listen(t, servers.AnyPort)
	servers.Proxy(t, proxy, forwardproxy.Config{Dial: func(ctx context.Context, _, address string) (net.Conn, error) {
		if strings.HasSuffix(address, ":9443") {
			return nil, forwardproxy.ErrDestinationRefused
		}
		return (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(Exit)}}).DialContext(ctx, "tcp4", address)
	}})
	s.Flags = []string{
		"--proxies", s.Write(t, "list.txt", fmt.Sprintln(proxy.Addr())),
		"--probe-url", "http://site.test/probe", "--site-ca-file", s.CAFile,
	}
	return s
}

// Write creates a file in Dir, and returns its path.
func (s *Site) Write(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(s.Dir, name)
	if err := os.WriteFile(path, []byte(content), 0o644); err != nil {
		t.Fatal(err)
	}
	return path
}

// Handle replaces the response for one path, on all ports. Paths still lists its requests.
func (s *Site) Handle(path string, handler http.HandlerFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handlers[path] = handler
}

func (s *Site) serve(w http.ResponseWriter, r *http.Request) {
	way := "direct"
	if servers.ExitOf(r) == Exit {
		way = "proxied"
	}

	s.mu.Lock()
	s.requests[way] = append(s.requests[way], r.URL.Path)
	handler := s.handlers[r.URL.Path]
	s.mu.Unlock()

	if handler != nil {
		handler(w, r)
		return
	}
	_, _ = io.WriteString(w, way+"\n")
}

// Paths returns the paths of the requests that were "proxied" or "direct".
func (s *Site) Paths(way string) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.requests[way]...)
}
