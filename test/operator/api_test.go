package operator

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// crawler sends requests with a token to an operator's API.
type crawler struct {
	t     *testing.T
	at    *operatorProcess
	token string
}

func (p *operatorProcess) crawler(t *testing.T, token string) crawler { return crawler{t, p, token} }

// reply has the fields of an API response that the tests check. Its status is 0 if there was no
// response.
type reply struct {
	status                int
	Error, LeaseID, Epoch string
	Considered, Unhealthy int
	Proxy                 named
	Proxies               []named
	Cooldowns             []json.RawMessage
	LeaseStore            struct{ EvictionPolicy string }
}

type named struct{ Namespace, Name string }

func (c crawler) get(path string) reply { return c.send(http.MethodGet, path, "", "") }

// lease requests a lease. A key that is not empty is sent as the idempotency key.
func (c crawler) lease(key, body string) reply {
	return c.send(http.MethodPost, "/v1/leases", key, body)
}

func (c crawler) send(method, path, key, body string) (out reply) {
	c.t.Helper()
	header := http.Header{"Authorization": {"Bearer " + c.token}}
	if key != "" {
		header.Set("Idempotency-Key", key)
	}

	res, text := c.at.request(method, path, header, body)
	if text != "" {
		fatal(c.t, json.Unmarshal([]byte(text), &out))
	}

	out.status = res.StatusCode
	return out
}

func (p *operatorProcess) url() string {
	if p.https != nil {
		return "https://" + p.api
	}
	return "http://" + p.api
}

// request returns a response and its body. The status is 0 if there was no response within ten seconds.
func (p *operatorProcess) request(method, path string, header http.Header, body string) (*http.Response, string) {
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, p.url()+path, strings.NewReader(body))
	if err != nil {
		panic(err)
	}
	req.Header = header

	res, err := cmp.Or(p.https, http.DefaultClient).Do(req)
	if err != nil {
		return &http.Response{}, ""
	}
	defer res.Body.Close()

	data, err := io.ReadAll(res.Body)
	if err != nil {
		return &http.Response{}, ""
	}
	return res, string(data)
}

func (p *operatorProcess) status(path string) int {
	res, _ := p.request(http.MethodGet, path, http.Header{"Authorization": {"Bearer " + testToken}}, "")
	return res.StatusCode
}

func (p *operatorProcess) eventually(t *testing.T, path string, want int) {
	t.Helper()
	last := 0
	if !eventually.Holds(func() bool { last = p.status(path); return last == want }) {
		t.Fatalf("GET %s returns %d, want %d", path, last, want)
	}
}

// client returns a pkg/client of the operator's API.
func (p *operatorProcess) client(t *testing.T) *api.Client {
	t.Helper()
	c, err := api.New(api.Options{BaseURL: p.url(), Token: testToken, HTTPClient: p.https})
	fatal(t, err)
	t.Cleanup(func() { c.Close(context.Background()) })
	return c
}

// wakeDeposed resumes a suspended leader whose successor has taken over, and checks that it exits
// with an error. The requests, such as "GET /v1/proxies", are sent before it resumes, and must get
// no response other than 503.
func (p *operatorProcess) wakeDeposed(t *testing.T, requests map[string]string) {
	t.Helper()
	var asking sync.WaitGroup
	for line, body := range requests {
		conn, err := net.Dial("tcp", p.api)
		fatal(t, err)
		defer conn.Close()
		fmt.Fprintf(conn, "%s HTTP/1.1\r\nHost: api\r\nAuthorization: Bearer %s\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", line, testToken, len(body), body)

		asking.Go(func() {
			if response, _ := io.ReadAll(conn); len(response) > 0 && !strings.HasPrefix(string(response), "HTTP/1.1 503") {
				t.Errorf("the former leader responded to %s with %s", line, response)
			}
		})
	}

	fatal(t, p.Process.Signal(syscall.SIGCONT))
	if p.wait(t) == nil {
		t.Error("the former leader ended as if nothing had happened")
	}
	asking.Wait()
}

// page returns the body of a plain HTTP response, or "" if there was none.
func page(address, path string) string {
	_, text := (&operatorProcess{api: address}).request(http.MethodGet, path, http.Header{}, "")
	return text
}

func scrape(address string) string { return page(address, "/metrics") }

// sample returns the text of a series' value, or "" if the series is missing.
func sample(metrics, series string) string {
	for line := range strings.Lines(metrics) {
		if value, ok := strings.CutPrefix(line, series+" "); ok {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// sweeps returns a function that reports whether the garbage collector has finished another sweep
// since the function was created or last called.
func sweeps(metrics string) func() bool {
	last := func() string { return sample(scrape(metrics), "proxy_operator_gc_last_sweep_timestamp_seconds") }
	swept := last()
	return func() bool {
		now := last()
		if now == "" || now == "0" || now == swept {
			return false
		}
		swept = now
		return true
	}
}
