package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/host/attention"
)

// crawlWithServe crawls through epx serve, and counts its notifications.
func (w *world) crawlWithServe(ctx context.Context) (got result, err error) {
	var posted atomic.Int64
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, req *http.Request) {
		text, _ := io.ReadAll(io.LimitReader(req.Body, 300)) // A message that is cut short still counts.
		if strings.Contains(string(text), attention.Greeting) {
			return
		}
		posted.Add(1)
		harness.Note("%s has sent the notification %s", w.name, text)
	}))
	defer chat.Close()

	err = harness.InSandbox(func(s *harness.Sandbox) error {
		metrics, err := s.Address()
		if err != nil {
			return err
		}
		server, err := startServe(ctx, s, w, "--notify-url="+chat.URL, "--metrics-listen="+metrics)
		if err != nil {
			return err
		}

		authority, caErr := epx.Command(ctx, s, "ca").Output()
		address, urlErr := epx.Command(ctx, s, "url", "--inspect").Output()
		proxy, err := url.Parse(strings.TrimSpace(string(address)))
		if err := errors.Join(caErr, urlErr, err); err != nil {
			return fmt.Errorf("asking epx for its CA and URL: %w", err)
		}

		got, err = w.crawlThrough(ctx, authority, proxy)
		got.peakMiB = server.PeakMiB()
		if err := errors.Join(err, server.Lives(ctx, reportDelay)); err != nil {
			return err
		}

		w.log.Close()
		counts, err := harness.SentRequests(ctx, metrics)
		got.breaches = w.log.Check(w.terms(), counts)
		return err
	})
	got.notifications = int(posted.Load())
	return got, err
}

// startServe starts epx serve, and blocks until a proxy is ready. The program ends with the sandbox.
func startServe(ctx context.Context, s *harness.Sandbox, w *world, more ...string) (*harness.Program, error) {
	flags, err := epx.Flags(ctx, s, w.upstream)
	if err != nil {
		return nil, err
	}

	args := []string{"serve", "--listen=127.0.0.1:0", "--api-listen=127.0.0.1:0", "--console-listen=127.0.0.1:0"}
	server, err := s.Launch(ctx, string(epx), []string{"HOME=" + s.Dir}, slices.Concat(args, more, flags)...)
	if err != nil {
		return nil, err
	}

	return server, server.Await(ctx, time.Minute, func() error {
		list, err := epx.Command(ctx, s, "get", "proxies").CombinedOutput()
		if err != nil || !strings.Contains(string(list), " Ready ") {
			return fmt.Errorf("no proxy is ready: %s", list)
		}
		return nil
	})
}
