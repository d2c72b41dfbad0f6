//go:build linux

package main

import (
	"bufio"
	"context"
	"crypto/sha256"
	"crypto/tls"
	_ "embed"
	"encoding/base64"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/through"
)

// These are the values of a row's Client.
const chromium, curlCFFI = "chromium", "curl_cffi"

// startPath is where the application serves chromiumPage. That page must come from the site,
// because the crawled pages would otherwise be subresources of another site.
const startPath = "/start"

var (
	//go:embed chromium.html
	chromiumPage string
	//go:embed curl_cffi_client.py
	curlCFFIScript string

	python = flag.String("python", "python3", "the Python `program` that has curl_cffi")
)

// access is how a client reaches a site through the gateway.
type access struct {
	gateway *url.URL
	// authority is the CA that signed the certificate which the client sees for the site, in PEM form.
	authority []byte
}

func (a access) route() harness.Route {
	password, _ := a.gateway.User.Password()
	return harness.Route{
		Gateway: a.gateway.Host, Authorization: harness.ProxyAuthorization(a.gateway.User.Username(), password), TLS: &tls.Config{RootCAs: harness.Trust(a.authority)},
	}
}

// response is what a real client prints for each path. Status is 0 after an error.
type response struct {
	Path, Body string
	Status     int
	Seconds    float64
}

// arrived reports whether the response is the page. It allows for the tags that a browser adds.
func (r response) arrived() bool {
	return r.Status == 200 && strings.Contains(r.Body, title(r.Path)) && strings.Contains(r.Body, pageText())
}

// runClient lets the row's client ask for each path once, and blocks until it exits or ctx ends.
func (s *site) runClient(ctx context.Context, a access, paths []string, got func(response)) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()

	cmd, err := s.clientCommand(ctx, a, paths)
	if err != nil {
		return err
	}
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.Dir}
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) }

	output, err := cmd.StderrPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}

	other := readResponses(output, got)
	if err := cmd.Wait(); err != nil && ctx.Err() == nil {
		return fmt.Errorf("%s: %w\n%s", s.Client, err, other)
	}
	return os.WriteFile(filepath.Join(s.Logs, s.Client+".log"), other, 0o644)
}

// readResponses calls got for each response in a client's output, and returns the other lines.
func readResponses(output io.Reader, got func(response)) (other []byte) {
	pattern := regexp.MustCompile(`response (\{.*\})`)
	for lines := bufio.NewScanner(output); lines.Scan(); {
		var r response
		if match := pattern.FindSubmatch(lines.Bytes()); match != nil && json.Unmarshal(match[1], &r) == nil {
			got(r)
		} else {
			other = fmt.Appendln(other, lines.Text())
		}
	}
	return other
}

func (s *site) clientCommand(ctx context.Context, a access, paths []string) (*exec.Cmd, error) {
	job, err := json.Marshal(map[string]any{"paths": paths, "clients": clients})
	if err != nil {
		return nil, err
	}
	if s.Client == chromium {
		return s.chromiumCommand(ctx, a, string(job))
	}

	authority := filepath.Join(s.Dir, "trusted.pem")
	cmd := exec.CommandContext(ctx, *python, "-c", curlCFFIScript, "https://"+s.Host, a.gateway.String(), authority, string(job))
	return cmd, os.WriteFile(authority, a.authority, 0o644)
}

func (s *site) chromiumCommand(ctx context.Context, a access, job string) (*exec.Cmd, error) {
	key, err := trustedKey(ctx, a.route(), s.Host)
	if err != nil {
		return nil, err
	}
	profile, err := os.MkdirTemp(s.Dir, "profile-")
	if err != nil {
		return nil, err
	}
	proxy, err := forward(ctx, a.gateway)
	if err != nil {
		return nil, err
	}

	// Only the site goes through the gateway, and no other name resolves, so the browser's own
	// background requests never leave it.
	script := fmt.Sprintf(`function FindProxyForURL(url, host) { return host == %q ? "PROXY %s" : "DIRECT" }`, s.Host, proxy)
	return exec.CommandContext(ctx, chromium, "--headless", "--no-sandbox", "--disable-gpu", "--no-first-run", "--disable-background-networking",
		"--disable-component-update", "--user-data-dir="+profile, "--ignore-certificate-errors-spki-list="+key,
		"--proxy-pac-url=data:application/x-ns-proxy-autoconfig;base64,"+base64.StdEncoding.EncodeToString([]byte(script)),
		"--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1", "--enable-logging=stderr", "--dump-dom",
		"https://"+s.Host+startPath+"#"+url.PathEscape(job)), nil
}

// trustedKey verifies the certificate chain that a route presents, and returns the hash of its last
// key. Chromium compares the hash only with the presented certificates, which do not include the CA.
func trustedKey(ctx context.Context, route harness.Route, host string) (key string, err error) {
	conn, err := harness.Dial(ctx, route.Gateway)
	if err != nil {
		return "", err
	}
	defer conn.Close() //nolint:errcheck // nothing is buffered
	if err := conn.Tunnel(net.JoinHostPort(host, "443"), route.Authorization); err != nil {
		return "", err
	}

	secure := tls.Client(conn, &tls.Config{RootCAs: route.TLS.RootCAs, ServerName: host})
	if err := secure.HandshakeContext(ctx); err != nil {
		return "", err
	}

	chain := secure.ConnectionState().PeerCertificates
	hash := sha256.Sum256(chain[len(chain)-1].RawSubjectPublicKeyInfo)
	return base64.StdEncoding.EncodeToString(hash[:]), nil
}

// forward works like epx forward until ctx ends, and returns its address. It is needed because
// Chromium takes no credentials from its command line.
func forward(ctx context.Context, gateway *url.URL) (string, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}

	dial := func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", gateway.Host)
	}
	failed := func(err error) { harness.Note("the gateway is not reachable: %v", err) }
	go func() { _ = through.Forward(ctx, l, dial, gateway.User, through.OwnUser, failed) }()
	return l.Addr().String(), nil
}

// showHandshake lets the site learn the client's own TLS handshake through a plain tunnel. It then
// checks that the site rejects Go's handshake over HTTP/2.
func (s *site) showHandshake(ctx context.Context, tunnel access) error {
	ctx, cancel := context.WithTimeout(ctx, 2*startTime)
	defer cancel()

	arrived := false
	if err := s.runClient(ctx, tunnel, []string{"/first"}, func(r response) { arrived = r.arrived() }); err != nil {
		return err
	}
	if !arrived {
		return fmt.Errorf("%s got no page through a plain tunnel\n%s", s.Client, s.readLog(s.Client+".log")+s.readLog(accessLog))
	}

	if err := s.visit(); !errors.Is(err, errNoFrontPage) {
		return errors.Join(errors.New("the site does not reject another client's handshake"), err)
	}
	return nil
}
