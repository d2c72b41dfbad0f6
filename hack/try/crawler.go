package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/workers"
	"github.com/egress-proxies/egress-proxies-operator/test/retryloop"
)

const (
	pages, concurrency = 250, 8
	// pageTimeout is Scrapy's default, which the guides recommend.
	pageTimeout = 180 * time.Second

	crawlerName = "crawler"
	// resultFile is where the crawler that epx run starts writes its result.
	resultFile = "result.json"
)

type result struct {
	WholePages int
	Took       time.Duration
}

// withoutRetries rotates through the clients, and requests each page once.
func withoutRetries(ctx context.Context, clients ...*http.Client) (result, error) {
	began := time.Now()
	whole := workers.Count(ctx, pages, concurrency, func(_, page int) bool { return get(ctx, clients[page%len(clients)], page) })
	return result{WholePages: whole, Took: time.Since(began)}, ctx.Err()
}

// withRetries gives the retry loop one exit for each client. The site sends no Retry-After, and no
// page is slow.
func withRetries(ctx context.Context, clients ...*http.Client) (result, error) {
	fetch := func(ctx context.Context, try retryloop.Try) retryloop.Outcome {
		return retryloop.Outcome{Arrived: get(ctx, clients[try.Exit], try.Page)}
	}
	got := retryloop.New(retryloop.Options{Clients: concurrency, Exits: len(clients), Pages: pages, Fetch: fetch}).Run(ctx)
	return result{WholePages: len(got.ArrivedAt), Took: got.LastPage}, ctx.Err()
}

// get requests a page, and reports whether the body equals the original.
func get(ctx context.Context, client *http.Client, page int) bool {
	path := fmt.Sprint("/product/", page+1)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, siteURL+path, nil)
	if err != nil {
		return false
	}

	resp, err := client.Do(req)
	if err != nil {
		return false
	}
	defer resp.Body.Close() //nolint:errcheck // reading has reported any error

	body, err := io.ReadAll(resp.Body)
	return err == nil && resp.StatusCode == http.StatusOK && bytes.Equal(body, content(path))
}

// newClient returns a client that uses proxy and trusts the given CA certificates, which are in PEM
// form.
func newClient(proxy *url.URL, authorities []byte) *http.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authorities)
	transport := &http.Transport{Proxy: http.ProxyURL(proxy), TLSClientConfig: &tls.Config{RootCAs: roots}, MaxIdleConnsPerHost: concurrency}
	return &http.Client{Transport: transport, Timeout: pageTimeout}
}

// runCrawler is the command that epx run starts. It reads only the standard variables for a proxy
// and for CA certificates, and never retries.
func runCrawler(ctx context.Context) error {
	proxy, err := url.Parse(os.Getenv("HTTPS_PROXY"))
	if err != nil {
		return err
	}
	authorities, err := os.ReadFile(os.Getenv("SSL_CERT_FILE"))
	if err != nil {
		return err
	}

	r, err := withoutRetries(ctx, newClient(proxy, authorities))
	if err != nil {
		return err
	}

	encoded, err := json.Marshal(r)
	if err != nil {
		return err
	}
	return os.WriteFile(resultFile, encoded, 0o600)
}
