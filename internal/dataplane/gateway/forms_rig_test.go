package gateway_test

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/netip"
	"strconv"
	"strings"
	"sync"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// serveStatuses responds to /403 with 403 and so on, and to other paths with the request's body. It
// closes each connection, so that a proxy sees the form of every request.
func serveStatuses(w http.ResponseWriter, v visit) {
	body, _ := io.ReadAll(v.Body)
	w.Header().Set("Connection", "close")
	if status, err := strconv.Atoi(v.URL.Path[1:]); err == nil {
		w.WriteHeader(status)
	}
	w.Write(body)
}

// formRule reports whether a proxy refuses a request, and if so writes the refusal.
type formRule func(http.ResponseWriter, *http.Request) bool

func refuseIf(w http.ResponseWriter, status int, isRefused bool) bool {
	if isRefused {
		http.Error(w, "refused by the proxy", status)
	}
	return isRefused
}

func bothForms(http.ResponseWriter, *http.Request) bool { return false }

func onlyTunnels(w http.ResponseWriter, req *http.Request) bool {
	w.Header().Del("Connection") // The gateway must not take the idle connection for a tunnel.
	return refuseIf(w, http.StatusMethodNotAllowed, req.Method != http.MethodConnect)
}

func onlyPlain(w http.ResponseWriter, req *http.Request) bool {
	return refuseIf(w, http.StatusForbidden, req.Method == http.MethodConnect)
}

func forbidsOtherHost(w http.ResponseWriter, req *http.Request) bool {
	return refuseIf(w, http.StatusForbidden, req.URL.Hostname() == "other.test")
}

// formProxy is an HTTP proxy that notes the method of each request that it gets.
type formProxy struct {
	mu      sync.Mutex
	methods []string
}

// asked returns the methods since its last call.
func (p *formProxy) asked() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := strings.Join(p.methods, " ")
	p.methods = nil
	return all
}

func (w *web) addFormProxy(name string, refuses formRule, change ...func(*fleet.Proxy)) *formProxy {
	dial := func(ctx context.Context, network, _ string) (net.Conn, error) {
		c, err := new(net.Dialer).DialContext(ctx, network, w.plain.Addr().String())
		if err == nil {
			w.exits.Store(c.LocalAddr().String(), name)
		}
		return c, err
	}
	forward := &httputil.ReverseProxy{
		Rewrite:   func(*httputil.ProxyRequest) {},
		Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true},
	}

	p := &formProxy{}
	address := servers.Site(w.T, servers.AnyPort, func(rw http.ResponseWriter, req *http.Request) {
		p.mu.Lock()
		p.methods = append(p.methods, req.Method)
		p.mu.Unlock()

		rw.Header().Set("Connection", "close")
		switch {
		case refuses(rw, req):
		case req.Method != http.MethodConnect:
			forward.ServeHTTP(rw, req)
		default:
			site, err := dial(req.Context(), "tcp", "")
			if err != nil {
				return
			}
			defer site.Close()
			client, _, _ := http.NewResponseController(rw).Hijack()
			io.WriteString(client, "HTTP/1.1 200 OK\r\n\r\n")
			go func() { io.Copy(client, site); client.Close() }()
			io.Copy(site, client)
		}
	})

	// With idle or spare connections, the gateway would close them and repeat a refused CONNECT, in case
	// the proxy is full. A proxy with a price per GB gets no spares.
	withoutSpares := func(p *fleet.Proxy) { p.Price.PerGB = 1 }
	w.addProxyAt(name, netip.MustParseAddrPort(strings.TrimPrefix(address, "http://")), append(change, withoutSpares)...)
	return p
}

func (w *web) addProxyAt(name string, address netip.AddrPort, change ...func(*fleet.Proxy)) {
	w.put(&fleet.Proxy{
		Key: key(name), UID: name, Mode: v1alpha1.ModeExternal, Provisioned: true,
		Attributes:  map[string]string{"name": name},
		Endpoint:    fleet.Endpoint{Scheme: "http", Host: "127.0.0.1", Port: int32(address.Port())},
		Credentials: &provider.Credentials{Username: name, Password: "secret"},
	}, change...)
}

// inTunnel sends one request through an inspected tunnel to port 80, as curl -p does. Each of
// the fields ends with a line break.
func (g inspector) inTunnel(method, host, path, fields, body string) got {
	t := g.open(host+":80", nil)
	defer t.Conn.Close()

	if !strings.Contains(fields, "Host:") {
		fields += "Host: " + host + "\r\n"
	}
	if body != "" {
		fields += fmt.Sprintf("Content-Length: %d\r\n", len(body))
	}
	fmt.Fprintf(t.Conn, "%s %s HTTP/1.1\r\n%s\r\n%s", method, path, fields, body)
	resp := t.next(method)
	return got{resp, text(resp)}
}

func (g inspector) getInTunnel(host, path string) got {
	return g.inTunnel(http.MethodGet, host, path, "", "")
}
