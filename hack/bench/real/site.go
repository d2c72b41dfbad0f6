//go:build linux

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	// exitNetwork is the prefix of every exit's address.
	exitNetwork = "127.85."
	// pageMark is the value of the header X-Page, which distinguishes the application's pages from
	// a server's own responses in an access log.
	pageMark = "page"
	// startTime is how long a server may take to start.
	startTime = 30 * time.Second
)

// site is a row's servers and the application behind them, for one crawl.
type site struct {
	row
	// Object is the name of the crawl's provider, pool and jail. Host is the site's first host name.
	Object, Host string
	// Address is where the site listens, and Application the address and port of the application.
	Address, Application string
	// Backend is where the web server sends requests. It equals Application unless the row has
	// Varnish or Express.
	Backend string
	// Dir has the servers' files, and Logs their logs.
	Dir, Logs string
	exits     netip.Prefix
	// authority is the CA that signed the site's certificate, in PEM form.
	authority []byte
	// backend is nil unless the row has Varnish or Express.
	web, backend *harness.Program
	requests     atomic.Int64
	// outageDue is closed by the request after which the outage begins.
	outageDue chan struct{}
}

// newSite prepares the files of site number n, counted from 1.
func newSite(r row, object string, n int, p plan) (*site, error) {
	s := &site{
		row: r, Object: object, Host: object + ".test", Address: fmt.Sprint("127.86.0.", n),
		Dir: filepath.Join(p.Dir, "sites", object), Logs: filepath.Join(p.Logs, object),
		exits: netip.MustParsePrefix(fmt.Sprint(exitNetwork, n, ".0/25")), outageDue: make(chan struct{}),
	}
	s.Application = net.JoinHostPort(s.Address, "8080")
	s.Backend = s.Application
	if len(r.backends()) > 0 {
		s.Backend = net.JoinHostPort(s.Address, "8081")
	}

	// Apache's workers write there as another user.
	if err := errors.Join(os.MkdirAll(s.Logs, 0o755), os.MkdirAll(s.Dir, 0o755), os.Chmod(s.Dir, 0o777|os.ModeSticky)); err != nil {
		return nil, err
	}
	return s, s.issueCertificate()
}

func (s *site) issueCertificate() error {
	name := s.Host
	if s.Hosts > 1 {
		name = "*.test"
	}
	leaf, authority, err := harness.Issue(name)
	if err != nil {
		return err
	}
	s.authority = authority

	key, err := x509.MarshalPKCS8PrivateKey(leaf.PrivateKey)
	if err != nil {
		return err
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: leaf.Certificate[0]})
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})...)
	return os.WriteFile(filepath.Join(s.Dir, "site.pem"), text, 0o600)
}

// host returns the host name of the page with the index i.
func (s *site) host(i int) string {
	if i%s.Hosts == 0 {
		return s.Host
	}
	return fmt.Sprintf("%s-%d.test", s.Object, i%s.Hosts)
}

// start blocks until the site serves its front page, which is then in its cache if it has one.
func (s *site) start(ctx context.Context) (err error) {
	if len(s.servers()) == 0 {
		return nil
	}

	defer func() {
		if err != nil {
			err = fmt.Errorf("%s: %w\n%s", s.Name, err, s.readLog(s.servers()[0].output)+s.readLog(backendLog)+s.readLog(fail2banLog))
		}
	}()

	listener, err := net.Listen("tcp", s.Application)
	if err != nil {
		return err
	}
	go func() { _ = http.Serve(listener, s) }() // It ends with the process.

	if err := s.startBackend(ctx); err != nil {
		return err
	}
	if s.web, err = s.servers()[0].launch(ctx, s); err != nil {
		return err
	}
	if err := s.web.Await(ctx, startTime, s.visit); err != nil || s.Fail2ban == "" {
		return err
	}
	return s.startFail2ban(ctx)
}

func (s *site) startBackend(ctx context.Context) (err error) {
	if len(s.backends()) == 0 {
		return nil
	}
	if s.backend, err = s.backends()[0].launch(ctx, s); err != nil {
		return err
	}
	return awaitListener(ctx, s.backend, s.Backend)
}

// alive returns an error if a server has exited.
func (s *site) alive(ctx context.Context) error {
	for _, program := range []*harness.Program{s.web, s.backend} {
		if program == nil {
			continue
		}
		if err := program.Lives(ctx, time.Millisecond); err != nil {
			return fmt.Errorf("%s: %w", s.Object, err)
		}
	}
	return nil
}

var errNoFrontPage = errors.New("the front page is missing")

// visit fetches the front page directly, without a proxy.
func (s *site) visit() error {
	transport := &http.Transport{TLSClientConfig: &tls.Config{RootCAs: harness.Trust(s.authority)}, DisableKeepAlives: true, ForceAttemptHTTP2: s.Client != ""}
	client := http.Client{Transport: transport, Timeout: startTime}
	resp, err := client.Get("https://" + s.Host + "/")
	if err != nil {
		return err
	}

	body, err := io.ReadAll(resp.Body)
	if string(body) != page("/") {
		err = errors.Join(err, fmt.Errorf("%w, and the status is %s", errNoFrontPage, resp.Status))
	}
	return errors.Join(err, resp.Body.Close())
}

func (s *site) startFail2ban(ctx context.Context) error {
	for _, shipped := range []string{"action.d", "filter.d"} {
		if err := os.Symlink(filepath.Join("/etc/fail2ban", shipped), filepath.Join(s.Dir, shipped)); err != nil {
			return err
		}
	}

	program, err := fail2ban().launch(ctx, s)
	if err != nil {
		return err
	}
	return program.Await(ctx, startTime, func() error {
		if !strings.Contains(s.readLog(fail2banLog), "Jail '"+s.Object+"' started") {
			return errors.New("the jail has not started")
		}
		return nil
	})
}

// ServeHTTP is the application. Every path but startPath is a page.
func (s *site) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The first request is the one from start, which does not count.
	if s.requests.Add(1) == s.Outage.After+1 {
		close(s.outageDue)
	}

	harness.Wait(r.Context(), s.PageTime)
	w.Header().Set("Content-Type", "text/html")
	w.Header().Set("X-Page", pageMark)
	if r.URL.Path == startPath {
		fmt.Fprint(w, chromiumPage)
		return
	}
	fmt.Fprint(w, page(r.RequestURI))
}

// page returns the body for a path. It contains the path, so that the crawler notices if it gets a
// different page.
func page(path string) string { return "<!DOCTYPE html>\n" + title(path) + "\n" + pageText() }

func title(path string) string { return fmt.Sprintf("<title>Page %x</title>", path) }

func pageText() string { return strings.Repeat("<p>This is the text of the page.</p>\n", 50) }

// runOutage blocks until the row's outage is over or ctx ends. A server that it restarts runs until
// serverCtx ends.
func (s *site) runOutage(ctx, serverCtx context.Context) (err error) {
	if s.Outage.For == 0 {
		return nil
	}
	select {
	case <-s.outageDue:
	case <-ctx.Done():
		return nil
	}

	file := filepath.Join(s.Dir, "outage")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		return err
	}
	if s.Outage.Stop {
		// The error is ignored, because HAProxy reports the signal as its exit status. If the
		// server keeps running, the next start fails.
		_ = s.web.Stop()
	}

	harness.Wait(ctx, s.Outage.For)
	if err := os.Remove(file); err != nil || !s.Outage.Stop {
		return err
	}
	s.web, err = s.servers()[0].launch(serverCtx, s)
	return err
}
