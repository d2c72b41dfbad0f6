package operator

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
)

// apiFault is a way in which the API server fails.
type apiFault string

const (
	apiWorks   apiFault = "works"
	apiRefuses apiFault = "refuses"
	// apiIsSilent responds to no request. The open watches stay silent permanently, as they do when
	// their connection has died unnoticed.
	apiIsSilent apiFault = "is silent"
	// apiIsSlow forwards each request after the delay slowness. It forwards a write even if its
	// client has given up.
	apiIsSlow       apiFault = "is slow"
	apiDeniesWrites apiFault = "denies writes"
	// apiDeniesTheLease denies only the requests for Leases. An operator loses its term as leader,
	// but could still change everything else.
	apiDeniesTheLease apiFault = "denies the Lease"
	// apiDeniesEverything is an API server that has started, but has not read its roles yet.
	apiDeniesEverything apiFault = "denies everything"
)

const slowness = 6 * time.Second

// undecryptable is why the API server cannot list a resource after breakLists.
const undecryptable = "unable to transform key"

// apiLink is a reverse proxy with TLS and HTTP/2 between some operators and the real API server.
// Tests inject faults into it.
type apiLink struct {
	t       *testing.T
	address string
	next    http.Handler
	// env is the variable that makes an operator use the link.
	env []string

	mu     sync.Mutex
	fault  apiFault
	server *httptest.Server
	// untilSilence is cancelled when the API server stops responding.
	untilSilence context.Context
	silence      context.CancelFunc
	// unlistable are the resources whose lists and watches fail.
	unlistable []string
	// denied counts the denied requests by resource.
	denied map[string]int

	connectionsMu sync.Mutex
	// connections are all that the link has accepted.
	connections []*droppable
}

// droppable is a connection whose packets can vanish in both directions.
type droppable struct {
	net.Conn
	dropped atomic.Bool
}

func (c *droppable) Read(p []byte) (int, error) {
	for {
		if n, err := c.Conn.Read(p); err != nil || !c.dropped.Load() {
			return n, err
		}
	}
}

func (c *droppable) Write(p []byte) (int, error) {
	if c.dropped.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

type linkListener struct {
	net.Listener
	link *apiLink
}

func (l linkListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}

	l.link.connectionsMu.Lock()
	defer l.link.connectionsMu.Unlock()
	c := &droppable{Conn: conn}
	l.link.connections = append(l.link.connections, c)
	return c, nil
}

// dropConnections makes the open connections die silently. New ones work.
func (l *apiLink) dropConnections() {
	l.connectionsMu.Lock()
	defer l.connectionsMu.Unlock()
	for _, c := range l.connections {
		c.dropped.Store(true)
	}
}

func newAPILink(t *testing.T) *apiLink {
	t.Helper()
	behind, err := url.Parse(apiConfig.Host)
	fatal(t, err)
	transport, err := rest.TransportFor(apiConfig)
	fatal(t, err)

	l := &apiLink{t: t, address: ports.Address(t), denied: map[string]int{}, next: &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) { r.SetURL(behind) }, Transport: transport, FlushInterval: -1,
		ErrorHandler: func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) },
	}}

	l.set(apiWorks)
	l.env = []string{"KUBECONFIG=" + kubeconfigOf(t, l.server, "")}
	t.Cleanup(func() { l.set(apiRefuses) })
	return l
}

func (l *apiLink) set(fault apiFault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = fault
	if fault == apiIsSilent {
		l.silence()
	} else if l.untilSilence == nil || l.untilSilence.Err() != nil {
		l.untilSilence, l.silence = context.WithCancel(context.Background())
	}

	switch {
	case fault == apiRefuses && l.server != nil:
		l.server.Config.Close()
		l.server = nil
	case fault != apiRefuses && l.server == nil:
		listener, err := net.Listen("tcp", l.address)
		fatal(l.t, err)
		l.server = &httptest.Server{Listener: linkListener{listener, l}, Config: &http.Server{Handler: l}, EnableHTTP2: true}
		l.server.StartTLS()
	}
}

// breakLists makes new lists and watches of these resources fail, and repairs all others.
func (l *apiLink) breakLists(resources ...string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.unlistable = resources
}

// muteWatches silences the open watches permanently, while every other request works.
func (l *apiLink) muteWatches() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.silence()
	l.untilSilence, l.silence = context.WithCancel(context.Background())
}

func (l *apiLink) denials(resource string) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.denied[resource]
}

func (l *apiLink) deny(w http.ResponseWriter, resource string) {
	l.mu.Lock()
	l.denied[resource]++
	l.mu.Unlock()
	writeFailure(w, apierrors.NewForbidden(schema.GroupResource{Resource: resource}, "", errors.New("denied by the test")))
}

func writeFailure(w http.ResponseWriter, err *apierrors.StatusError) {
	status := err.Status()
	status.Kind, status.APIVersion = "Status", "v1"
	if seconds, ok := apierrors.SuggestsClientDelay(err); ok {
		w.Header().Set("Retry-After", strconv.Itoa(seconds))
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(int(status.Code))
	json.NewEncoder(w).Encode(status)
}

func (l *apiLink) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	l.mu.Lock()
	fault, untilSilence, unlistable := l.fault, l.untilSilence, l.unlistable
	l.mu.Unlock()
	isWrite, resource := r.Method != http.MethodGet, path.Base(r.URL.Path)

	switch {
	case fault == apiDeniesEverything, fault == apiDeniesWrites && isWrite, fault == apiDeniesTheLease && strings.Contains(r.URL.Path, "/leases"):
		l.deny(w, resource)
		return
	case !isWrite && slices.Contains(unlistable, resource):
		// This is how an API server responds while one object keeps its watch cache from starting.
		writeFailure(w, apierrors.NewTooManyRequests("storage is (re)initializing: "+undecryptable, 5))
		return
	case fault == apiIsSlow && isWrite:
		body, _ := io.ReadAll(r.Body)
		r = r.WithContext(l.t.Context())
		r.Body = io.NopCloser(bytes.NewReader(body))
		idle(r.Context(), slowness)
	case fault == apiIsSlow:
		idle(r.Context(), slowness)
	}

	forwarded, cancel := context.WithCancel(r.Context())
	defer cancel()
	defer context.AfterFunc(untilSilence, cancel)()
	defer func() { // The reverse proxy panics to end a response that was cut off.
		if untilSilence.Err() != nil {
			<-r.Context().Done()
		}
	}()

	if untilSilence.Err() == nil {
		l.next.ServeHTTP(w, r.WithContext(forwarded))
	}
}
