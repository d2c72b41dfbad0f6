package crash

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// gcpServer is the HTTP server through which each operator process reaches its world's emulator, at
// /<process>/compute/v1/….
type gcpServer struct {
	url string

	mu    sync.Mutex
	next  int
	conns map[string]*processConn
}

// processConn connects one operator process to the gcpServer. The requests of a dead or deposed
// process are lost.
type processConn struct {
	c    *compute
	w    *world
	name string
	// mu orders the server's writes before the process's reads, because the race detector does not
	// see synchronization through sockets.
	mu       sync.Mutex
	panicked any // the panic that ended the process
}

func newGCPServer(t *testing.T) *gcpServer {
	t.Helper()
	x := &gcpServer{conns: map[string]*processConn{}}
	s := httptest.NewServer(x)
	t.Cleanup(s.Close)
	x.url = s.URL
	return x
}

// connect returns the connection for a process that starts now.
func (x *gcpServer) connect(c *compute, w *world) *processConn {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.next++
	e := &processConn{c: c, w: w, name: fmt.Sprint(x.next)}
	x.conns[e.name] = e
	return e
}

func (x *gcpServer) disconnect(e *processConn) {
	x.mu.Lock()
	defer x.mu.Unlock()
	delete(x.conns, e.name)
}

// ServeHTTP responds to a request, or breaks the connection if the response is to be lost.
func (x *gcpServer) ServeHTTP(rw http.ResponseWriter, r *http.Request) {
	name, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, "/"), "/")
	x.mu.Lock()
	e := x.conns[name]
	x.mu.Unlock()
	if e == nil {
		panic(http.ErrAbortHandler)
	}

	var answer *httptest.ResponseRecorder
	http.StripPrefix("/"+name, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { answer = e.deliver(r) })).ServeHTTP(rw, r)
	if answer == nil {
		panic(http.ErrAbortHandler)
	}

	maps.Copy(rw.Header(), answer.Header())
	rw.WriteHeader(answer.Code)
	_, _ = rw.Write(answer.Body.Bytes())
}

// remote is a provider in a process that can be killed while it waits for a response.
type remote struct {
	provider.Provider
	e *processConn
}

// propagatePanic kills the calling process if it was killed while the server handled its request.
func (p *remote) propagatePanic() {
	p.e.mu.Lock()
	panicked := p.e.panicked
	p.e.mu.Unlock()
	if panicked != nil {
		panic(panicked)
	}
}

func (p *remote) Create(ctx context.Context, req provider.CreateRequest, ref provider.Ref) error {
	defer p.propagatePanic()
	return p.Provider.Create(ctx, req, ref)
}

func (p *remote) Get(ctx context.Context, ref provider.Ref) (*provider.Instance, error) {
	defer p.propagatePanic()
	return p.Provider.Get(ctx, ref)
}

func (p *remote) Delete(ctx context.Context, ref provider.Ref) error {
	defer p.propagatePanic()
	return p.Provider.Delete(ctx, ref)
}

func (p *remote) ListByTag(ctx context.Context) (provider.Listing, error) {
	defer p.propagatePanic()
	return p.Provider.ListByTag(ctx)
}
