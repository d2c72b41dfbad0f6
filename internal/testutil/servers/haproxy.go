package servers

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// HAProxy starts an HAProxy that terminates TLS in front of the HTTP server at backend, and returns
// a listener that only tells its address. rules are further lines of its frontend.
// It skips the test if HAProxy is not installed.
func HAProxy(t *testing.T, certificate *tls.Certificate, backend net.Addr, rules string) net.Listener {
	tier.Standard(t)
	haproxy := installed.Need(t, "haproxy")

	key, err := x509.MarshalPKCS8PrivateKey(certificate.PrivateKey)
	if err != nil {
		t.Fatal(err)
	}
	bundle := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	for _, der := range certificate.Certificate {
		bundle = append(bundle, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}

	dir := t.TempDir()
	config, bundlePath := filepath.Join(dir, "haproxy.cfg"), filepath.Join(dir, "site.pem")
	text := fmt.Sprintf("global\nnbthread 1\nmaxconn 200\n"+
		"defaults\nmode http\ntimeout connect 1m\ntimeout client 1m\ntimeout server 1m\n"+
		"backend application\nserver application %s\n"+
		"frontend site\nbind fd@3 ssl crt %s\ndefault_backend application\n%s\n", backend, bundlePath, rules)
	if err := errors.Join(os.WriteFile(bundlePath, bundle, 0o600), os.WriteFile(config, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}

	// HAProxy inherits the socket, so connections can be made before it has started.
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	socket, err := l.File()
	if err != nil {
		t.Fatal(err)
	}

	cmd := exec.CommandContext(t.Context(), haproxy, "-db", "-f", config)
	cmd.ExtraFiles = []*os.File{socket}
	cmd.Stderr = t.Output()
	if err := errors.Join(cmd.Start(), socket.Close(), l.Close()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() })
	return l
}
