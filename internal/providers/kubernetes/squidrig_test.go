package kubernetes

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// squidProcess is a real Squid that runs with the provider's configuration and command, as the same
// user as in a Pod.
type squidProcess struct {
	t      *testing.T
	dir    string
	port   int32
	cmd    *exec.Cmd
	exited chan struct{}

	mu  sync.Mutex
	log bytes.Buffer
}

func (s *squidProcess) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.Write(p)
}

func (s *squidProcess) said() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.log.String()
}

func needSquid(t *testing.T) {
	t.Helper()
	tier.Standard(t)
	installed.Need(t, "squid")
	if _, err := os.Stat(authHelper); err != nil {
		t.Skipf("%s is not installed (Debian and Ubuntu: apt-get install squid)", authHelper)
	}
}

// startSquid runs Squid until the test ends. creds may be nil.
func startSquid(t *testing.T, settings squidSettings, creds *provider.Credentials) *squidProcess {
	t.Helper()
	needSquid(t)
	dir, err := os.MkdirTemp("", "epx-squid-") //nolint:usetesting // Squid may run as another user, who cannot access t.TempDir
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })

	s := &squidProcess{t: t, dir: dir, port: int32(ports.Reserve(t)), exited: make(chan struct{})}
	settings.port, settings.runDir, settings.authFile, settings.auth = s.port, dir, filepath.Join(dir,
		authFile), creds != nil
	if creds != nil {
		s.accept(*creds, time.Now().Add(-time.Minute))
	}

	args := command(dir)
	s.cmd = exec.CommandContext(context.Background(), args[0], args[1:]...)
	s.cmd.Env = []string{"PATH=/usr/sbin:/usr/bin:/bin", configEnv + "=" + settings.config(), authScriptEnv + "=" + authScript}
	out, in, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}

	s.cmd.Stdout, s.cmd.Stderr = in, in
	s.cmd.SysProcAttr = &syscall.SysProcAttr{}
	if os.Geteuid() == 0 {
		// Squid reopens its standard output, so its user must own the pipe. In a container, runc
		// ensures that (fixStdioPermissions).
		if err := errors.Join(os.Chown(dir, proxyUser, proxyUser), in.Chown(proxyUser, proxyUser)); err != nil {
			t.Fatal(err)
		}
		s.cmd.SysProcAttr.Credential = &syscall.Credential{Uid: proxyUser, Gid: proxyUser}
	}

	if err := s.cmd.Start(); err != nil {
		t.Fatal(err)
	}

	_ = in.Close()
	go func() {
		_, _ = io.Copy(s, out)
		_ = out.Close()
		_ = s.cmd.Wait()
		close(s.exited)
	}()
	t.Cleanup(func() { s.stop(); s.check() })

	s.eventually("Squid listening", func() bool {
		c, err := net.DialTimeout("tcp", s.address(), time.Second)
		if err == nil {
			_ = c.Close()
		}
		return err == nil
	})
	return s
}

// accept replaces the password file atomically, as the kubelet does, and sets its modification time
// to at.
func (s *squidProcess) accept(c provider.Credentials, at time.Time) {
	s.t.Helper()
	line, err := htpasswd(c, hashCost)
	if err == nil {
		err = os.WriteFile(filepath.Join(s.dir, "new"), line, 0o644)
	}
	if err == nil {
		err = os.Chtimes(filepath.Join(s.dir, "new"), at, at)
	}

	if err = errors.Join(err, os.Rename(filepath.Join(s.dir, "new"), filepath.Join(s.dir, authFile))); err != nil {
		s.t.Fatal(err)
	}
}

func (s *squidProcess) stop() time.Duration {
	began := time.Now()
	_ = s.cmd.Process.Signal(syscall.SIGTERM)
	select {
	case <-s.exited:
	case <-time.After(20 * time.Second): // shorter than Squid's default shutdown_lifetime of 30 s
		_ = s.cmd.Process.Kill()
		<-s.exited
	}
	return time.Since(began)
}

// check fails the test if Squid logged an unexpected warning or error, because Squid may be
// ignoring an access rule.
func (s *squidProcess) check() {
	for line := range strings.Lines(s.said()) {
		// Some warnings are expected: Via is off, Squid is not root and cannot switch users, and
		// this host's descriptor limit may be lower.
		known := strings.Contains(line, "HTTP requires the use of Via") ||
			strings.Contains(line, "no_suid") || strings.Contains(line, "max_filedescriptors")
		if (strings.Contains(line, "WARNING") || strings.Contains(line, "ERROR") || strings.Contains(line, "FATAL")) &&
			!known {
			s.t.Errorf("Squid says: %s", line)
		}
	}

	if s.t.Failed() {
		s.t.Logf("Squid said:\n%s", s.said())
	}
}

func (s *squidProcess) eventually(what string, f func() bool) {
	s.t.Helper()
	if !eventually.Holds(func() bool {
		select {
		case <-s.exited:
			s.t.Fatalf("%s: Squid has exited:\n%s", what, s.said())
		default:
		}
		return f()
	}) {
		s.t.Fatalf("timed out waiting for: %s:\n%s", what, s.said())
	}
}

func (s *squidProcess) address() string {
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(int(s.port)))
}

// answerTime is the timeout for a response that the test expects to arrive.
const answerTime = 30 * time.Second

// get requests a URL through Squid, and returns the status and Squid's name for the error, if any.
func (s *squidProcess) get(target string, user *url.Userinfo) (status int, why string) {
	proxy := &url.URL{Scheme: "http", Host: s.address(), User: user}
	tr := &http.Transport{Proxy: http.ProxyURL(proxy), DisableKeepAlives: true}
	ctx, cancel := context.WithTimeout(s.t.Context(), answerTime)
	defer cancel()

	req, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		s.t.Fatal(err)
	}

	resp, err := tr.RoundTrip(req)
	if err != nil {
		return 0, err.Error()
	}
	defer resp.Body.Close()
	_, _ = io.Copy(io.Discard, resp.Body)
	return resp.StatusCode, resp.Header.Get("X-Squid-Error")
}

// raw sends a request head as it is and returns the status, or 0 without a response.
func (s *squidProcess) raw(line string, headers ...string) int {
	s.t.Helper()
	c, err := net.Dial("tcp", s.address())
	if err != nil {
		s.t.Fatal(err)
	}
	defer c.Close()

	_ = c.SetDeadline(time.Now().Add(answerTime))
	fmt.Fprintf(c, "%s\r\n%s\r\n\r\n", line, strings.Join(headers, "\r\n"))
	resp, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		return 0
	}
	_ = resp.Body.Close()
	return resp.StatusCode
}

// origin starts a web server on the given IP address, which lists the names of the request's
// headers in its response.
func origin(t *testing.T, address string) *httptest.Server {
	t.Helper()
	l, err := net.Listen("tcp", address+":0")
	if err != nil {
		t.Skipf("cannot listen on %s: %v", address, err)
	}

	s := &httptest.Server{Listener: l,
		Config: &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			for name := range r.Header {
				w.Header().Add("Saw", name)
			}
			w.Header().Set("Cache-Status", "origin") // Squid adds this field itself from version 6.
		})}}
	s.Start()
	t.Cleanup(s.Close)
	return s
}
