package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"slices"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/audit"
)

const (
	pagesPerLogin = 8
	// triesPerSession lets a client retry a failure once. It does not retry a rejected request.
	triesPerSession = 2
)

// outcome is how one try has ended.
type outcome int

const (
	failed outcome = iota
	refused
	whole
)

// script is the client of one login.
type script struct {
	*world
	client *http.Client
}

// runLogins gives each login a new session. A login lasts if all its pages arrive. After a lost
// page, its client continues with the next login.
func (w *world) runLogins(ctx context.Context, via *route, got *result) error {
	roots := harness.Trust(slices.Concat(w.upstream.Authorities, via.gatewayCA))
	return harness.Each(ctx, w.samples, w.clients, func(login int) error {
		jar, err := cookiejar.New(nil)
		if err != nil {
			return err
		}

		s := via.newSession()
		transport := &http.Transport{Proxy: http.ProxyURL(s.proxy), TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: w.kind == tunnels}
		defer transport.CloseIdleConnections()
		user := script{w, &http.Client{Transport: w.log.Client(transport, "", s.id), Jar: jar, Timeout: timeout}}

		p := user.fetch(ctx, http.MethodPost, loginPath)
		got.addPage(p)
		for i := 0; p.whole && i < pagesPerLogin; i++ {
			p = user.fetch(ctx, http.MethodGet, fmt.Sprint(accountPath, login*pagesPerLogin+i))
			got.addPage(p)
		}
		got.addLogin(p.whole)
		return nil
	})
}

func (s script) fetch(ctx context.Context, method, path string) (p page) {
	began := time.Now()
	last := failed
	for ; last == failed && p.tries < triesPerSession; p.tries++ {
		last = s.try(ctx, method, path)
	}
	p.whole = last == whole
	p.took = time.Since(began)
	return p
}

func (s script) try(ctx context.Context, method, path string) outcome {
	// net/http repeats a GET whose connection was closed, unless it cannot rewind the body. It does
	// not send an empty body.
	body := io.Reader(io.NopCloser(strings.NewReader("")))
	if method == http.MethodPost {
		body = strings.NewReader("user=customer")
	}
	req, err := http.NewRequestWithContext(ctx, method, "https://"+shopHost+path, body)
	if err != nil {
		return failed
	}

	resp, err := s.client.Do(req)
	if err != nil {
		return failed
	}
	defer resp.Body.Close() //nolint:errcheck // reading has reported any error

	if s.kind == tunnels {
		// The gateway cannot add a field to a response in a tunnel, so the auditor checks only the
		// cause of each move.
		s.log.Told(resp.Request.Header.Get(audit.RequestField))
	}

	if resp.StatusCode == http.StatusForbidden {
		return refused
	}
	if text, err := io.ReadAll(resp.Body); err != nil || string(text) != accountPage {
		return failed
	}
	return whole
}
