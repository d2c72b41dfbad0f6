package proxy_test

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"sync"
)

// readCache is the transport of a rig's client. It repeats the API server's response to a read of
// Proxies until the client writes anything. The tests reconcile once for each simulated second, so
// most of their requests read a Proxy that cannot have changed.
type readCache struct {
	next http.RoundTripper

	// mu is held during a read, so that a write which overlaps the read still removes its response.
	mu sync.Mutex
	// bodies holds the responses by URL. It is nil once the cache is disabled.
	bodies map[string][]byte
}

func (c *readCache) wrap(next http.RoundTripper) http.RoundTripper {
	c.next = next
	c.bodies = map[string][]byte{}
	return c
}

// disable is for tests in which another client writes the rig's Proxies.
func (c *readCache) disable() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bodies = nil
}

func (c *readCache) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method != http.MethodGet {
		defer c.forget()
		return c.next.RoundTrip(r)
	}

	c.mu.Lock()
	defer c.mu.Unlock()

	// A list of all namespaces includes the Proxies of other tests.
	ownProxies := strings.Contains(r.URL.Path, "/namespaces/") && strings.Contains(r.URL.Path, "/proxies")
	if c.bodies == nil || !ownProxies || r.Context().Err() != nil {
		return c.next.RoundTrip(r)
	}

	body, found := c.bodies[r.URL.String()]
	if !found {
		response, err := c.next.RoundTrip(r)
		if err != nil || response.StatusCode != http.StatusOK {
			return response, err
		}
		defer response.Body.Close()
		if body, err = io.ReadAll(response.Body); err != nil {
			return nil, err
		}
		c.bodies[r.URL.String()] = body
	}

	header := http.Header{"Content-Type": {"application/json"}}
	return &http.Response{
		StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(bytes.NewReader(body)), Request: r,
	}, nil
}

func (c *readCache) forget() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.bodies)
}
