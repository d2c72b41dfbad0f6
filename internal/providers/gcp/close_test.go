package gcp_test

import (
	"net"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
)

// connections tracks the open connections of a test server.
type connections struct {
	mu   sync.Mutex
	open map[net.Conn]bool
	gone chan struct{}
}

func (c *connections) track(conn net.Conn, state http.ConnState) {
	c.mu.Lock()
	defer c.mu.Unlock()

	switch state {
	case http.StateNew:
		c.open[conn] = true
	case http.StateClosed:
		if delete(c.open, conn); len(c.open) == 0 {
			c.gone <- struct{}{}
		}
	case http.StateActive, http.StateIdle, http.StateHijacked:
	}
}

func (c *connections) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.open)
}

func watched(h http.Handler) (*httptest.Server, *connections) {
	c := &connections{open: map[net.Conn]bool{}, gone: make(chan struct{}, 100)}
	s := httptest.NewUnstartedServer(h)
	s.Config.ConnState = c.track
	s.Start()
	return s, c
}

// Close leaves no connection open to the API or to the token endpoint. TestMain checks for leaked
// goroutines.
func TestCloseLeavesNothingOpen(t *testing.T) {
	w := newGuarded(t)
	tokens, toTokens := watched(http.HandlerFunc(w.token))
	defer tokens.Close()

	front, toAPI := watched(w.emulator)
	defer front.Close()

	w.tokens = tokens.URL
	w.write(w.key(t, "first"))
	config := "project: project-a\nendpoint: " + front.URL + "\ncredentialsFile: " + w.file + "\n"
	idle, err := w.open(entry, owner, config)
	must(w.t, err)
	must(w.t, idle.Close())
	if toAPI.count()+toTokens.count() > 0 {
		t.Error("a provider that was never called has connected")
	}

	p, err := w.open(entry, owner, config)
	must(w.t, err)
	ref, _ := w.create(p)
	w.list(p)
	if toAPI.count() == 0 || toTokens.count() == 0 {
		t.Error("there were no connections to begin with")
	}

	must(w.t, p.Close())
	<-toAPI.gone
	<-toTokens.gone
	must(w.t, p.Close()) // Close can be called twice.

	// Calls must still work after Close, because calls that were running during a configuration
	// reload may finish later.
	w.expect(t, "after it was closed", p, ref, "Running")
	must(w.t, p.Close())
	<-toAPI.gone
}
