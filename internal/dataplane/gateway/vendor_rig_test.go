package gateway_test

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
)

// vendor is an endpoint that leads to the site of a web. The site sees the user name as the exit,
// with a number if that has no ID.
type vendor struct {
	// refusal returns the status line and header fields of an error, or "".
	refusal atomic.Pointer[func(user, host string) string]
	open    atomic.Int32
	// bytes counts what has crossed its sockets to the gateways.
	bytes atomic.Int64

	mu    sync.Mutex
	users []string
}

func sticky() *v1alpha1.Rotating {
	reason := func(text string) v1alpha1.VendorMatch {
		return v1alpha1.VendorMatch{Header: &v1alpha1.HeaderMatch{Name: "X-Reason", Contains: text}}
	}
	return &v1alpha1.Rotating{
		Username: "{username}[-cc-{country}]-id-{id}", Choices: map[string]v1alpha1.ChoiceValues{"country": {"*"}},
		Errors: []v1alpha1.VendorError{
			{Match: reason("traffic limit"), Meaning: v1alpha1.MeaningExhausted},
			{Match: v1alpha1.VendorMatch{ReasonContains: "NO_RAY"}, Meaning: v1alpha1.MeaningNoExit},
			{Match: reason("restricted target"), Meaning: v1alpha1.MeaningSiteProhibited},
		},
	}
}

const (
	exhausted  = "407 Proxy Authentication Required\r\nX-Reason: Traffic limit reached for acme:secret"
	noExit     = "503 NO_RAY"
	restricted = "403 Forbidden\r\nX-Reason: restricted target"
)

// addVendor adds the proxy "vendor".
func (w *web) addVendor(spec *v1alpha1.Rotating, change ...func(*fleet.Proxy)) *vendor {
	v := &vendor{}
	v.refuse(func(string, string) string { return "" })
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(rw http.ResponseWriter, req *http.Request) {
		client, _, _ := http.NewResponseController(rw).Hijack()
		defer client.Close()
		v.open.Add(1)
		defer v.open.Add(-1)
		v.serve(w, client, req)
	}))
	s.Listener = countingListener{s.Listener, &v.bytes}
	s.Start()
	w.Cleanup(s.Close)
	w.put(&fleet.Proxy{
		Key: key("vendor"), UID: "vendor", Mode: v1alpha1.ModeExternal,
		Provisioned: true, Attributes: map[string]string{"name": "vendor"},
		Endpoint: fleet.Endpoint{
			Scheme: "http", Host: "127.0.0.1", Port: int32(s.Listener.Addr().(*net.TCPAddr).Port),
		},
		Credentials: &provider.Credentials{Username: "acme", Password: "secret"}, Rotating: fleet.RotatingSpec(spec),
	}, change...)
	return v
}

func (v *vendor) serve(w *web, client net.Conn, req *http.Request) {
	user, _, _ := (&http.Request{Header: http.Header{"Authorization": req.Header["Proxy-Authorization"]}}).BasicAuth()
	exit := v.record(user)
	if refusal := (*v.refusal.Load())(user, req.URL.Hostname()); refusal != "" {
		fmt.Fprintf(client, "HTTP/1.1 %s\r\nContent-Length: 0\r\nConnection: close\r\n\r\n", refusal)
		return
	}

	to := w.plain
	if req.URL.Port() == "443" {
		to = w.secure
	}

	site, err := net.Dial("tcp", to.Addr().String())
	if err != nil {
		return
	}
	defer site.Close()

	w.exits.Store(site.LocalAddr().String(), exit)
	if req.Method == http.MethodConnect {
		io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
	} else {
		req.Write(site)
	}
	go func() { io.Copy(client, site); client.Close() }()
	io.Copy(site, client)
}

func (v *vendor) record(user string) (exit string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.users = append(v.users, user)
	if !strings.Contains(user, "-id-") {
		return fmt.Sprint(user, len(v.users))
	}
	return user
}

func (v *vendor) refuse(f func(user, host string) string) { v.refusal.Store(&f) }

// connections returns the user name of each connection so far.
func (v *vendor) connections() []string {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.users)
}

func distinct(all []string) int { return len(slices.Compact(slices.Sorted(slices.Values(all)))) }

// openPlain opens an uninspected tunnel to the site.
func (g *replica) openPlain(parameters string) *tunnel {
	return g.send("CONNECT shop.test:80", g.credentials(parameters))
}

// seenAs returns the exit that echoExit sees for the tunnel, or else the status.
func (t *tunnel) seenAs() string {
	if t.StatusCode != http.StatusOK {
		return t.Status
	}
	resp := t.ask(http.MethodGet, "/", "Host: shop.test\r\n")
	return cmp.Or(text(resp), resp.Status)
}

func (t *tunnel) exitName() string { return t.Header.Get("X-Egress-Exit") }

type countingListener struct {
	net.Listener
	bytes *atomic.Int64
}

func (l countingListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	return countingConn{c, l.bytes}, err
}

type countingConn struct {
	net.Conn
	bytes *atomic.Int64
}

func (c countingConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.bytes.Add(int64(n))
	return n, err
}

func (c countingConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.bytes.Add(int64(n))
	return n, err
}
