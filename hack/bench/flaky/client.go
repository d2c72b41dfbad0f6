package main

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	defaultTimeout = 30 * time.Second
	trackingCookie = "_ga=GA1.1.1043852716.1767225600"
)

// fetchFunc gets a whole page.
type fetchFunc func(ctx context.Context, p page) error

// newTransport trusts the authorities, which are in PEM form.
func (w *world) newTransport(proxy *url.URL, authorities []byte) *http.Transport {
	return &http.Transport{
		Proxy: http.ProxyURL(proxy), TLSClientConfig: &tls.Config{RootCAs: harness.Trust(authorities)}, DisableKeepAlives: w.reconnects,
		MaxIdleConns: w.clients, MaxIdleConnsPerHost: w.clients,
	}
}

// newClient returns a client that picks a random proxy for each request, and has the row's timeout
// and retries.
func (w *world) newClient(proxies []*url.URL, authorities []byte) fetchFunc {
	var transports []*http.Transport
	for _, proxy := range proxies {
		transports = append(transports, w.newTransport(proxy, authorities))
	}

	try := func(ctx context.Context, p page) error {
		ctx, cancel := context.WithTimeout(ctx, cmp.Or(w.timeout, defaultTimeout))
		defer cancel()
		transport := transports[rand.IntN(len(transports))]
		if w.web != nil {
			return w.web.get(ctx, w.log.Client(transport, "", ""), p)
		}
		return w.get(ctx, transport, p, func() {})
	}

	return func(ctx context.Context, p page) error {
		err := try(ctx, p)
		for retry := 0; err != nil && retry < w.retries; retry++ {
			err = try(ctx, p)
		}
		return err
	}
}

// get sends one request, and compares the body with the original. It calls progress whenever a part
// of the response arrives.
func (w *world) get(ctx context.Context, transport *http.Transport, p page, progress func()) error {
	// net/http repeats a request whose connection was closed, unless it cannot rewind the body. It
	// does not send an empty body.
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprint(w.siteURL, pagePath, p.number), io.NopCloser(strings.NewReader("")))
	if err != nil {
		return err
	}
	if w.cookie {
		req.Header.Set("Cookie", trackingCookie)
	}

	resp, err := w.log.Client(transport, "", "").RoundTrip(req)
	if err != nil {
		return fmt.Errorf("no response: %w", err)
	}
	defer resp.Body.Close() //nolint:errcheck // reading has reported any error
	progress()

	if resp.StatusCode == http.StatusOK {
		version, _ := strconv.Atoi(resp.Header.Get(versionField))
		err = verify(resp.Body, p.content(version), progress)
	} else {
		text, _ := io.ReadAll(io.LimitReader(resp.Body, 300)) // It only explains the error.
		err = fmt.Errorf("%s: %q", resp.Status, text)
	}

	if tries := resp.Header.Get("X-Egress-Tries"); err != nil && tries != "" {
		return fmt.Errorf("%w (tries: %s, proxy: %s)", err, tries, resp.Header.Get("X-Egress-Proxy"))
	}
	return err
}
