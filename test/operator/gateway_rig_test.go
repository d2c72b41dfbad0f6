package operator

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const gatewayToken = "GATEWAY_TOKEN=token-of-the-gateways"

// crawl is a real operator with proxies of the local provider, each with its own exit, and a site that returns the caller's address.
type crawl struct {
	*fleetOnHost
	*testing.T
	ns       string
	operator *operatorProcess
	api      *api.Client
	access   api.Access
	// site and otherSite are one server under two addresses. /held responds in two parts, the second once release is closed.
	site, otherSite string
	release         chan struct{}
}

func newCrawl(t *testing.T, subnet, proxies int, change func(*v1alpha1.ProxySpec)) *crawl {
	t.Parallel()
	return startCrawl(t, subnet, proxies, change)
}

// startCrawl is newCrawl for a test that has called t.Parallel itself.
func startCrawl(t *testing.T, subnet, proxies int, change func(*v1alpha1.ProxySpec)) *crawl {
	x := &crawl{fleetOnHost: newFleetOnHost(t, subnet), T: t, release: make(chan struct{})}
	x.ns = newNamespace(t, cluster(t))
	x.site, x.otherSite = x.startSite("127.0.0.1:0"), x.startSite(fmt.Sprintf("127.0.%d.200:0", subnet))
	for i := 9; i <= 12; i++ {
		x.providers += fmt.Sprintf("    - listen: 127.0.%d.%d\n", subnet, i)
	}
	x.operator = x.startOperator()
	for i := range proxies {
		p := &v1alpha1.Proxy{ObjectMeta: metav1.ObjectMeta{Namespace: x.ns, Name: fmt.Sprint("p", i)}, Spec: v1alpha1.ProxySpec{
			Mode: v1alpha1.ModeManaged, Provider: x.ns, Port: ptr.To(int32(x.port)), HealthCheck: &v1alpha1.HealthCheck{URL: x.origin},
		}}
		if change != nil {
			change(&p.Spec)
		}
		fatal(t, x.c.Create(t.Context(), p))
		t.Cleanup(func() { // the operator has been killed by then
			x.c.Delete(context.Background(), p)
			x.c.Patch(context.Background(), p, mergePatch(`{"metadata":{"finalizers":null}}`))
		})
	}
	x.operator.eventually(t, "/v1/proxies", http.StatusOK)
	x.all("is Ready", func(p *v1alpha1.Proxy) bool { return p.Status.Phase == v1alpha1.PhaseReady })
	var err error
	x.api, err = api.New(api.Options{BaseURL: "http://" + x.operator.api, Token: "t0ken-of-the-test"})
	fatal(t, err)
	t.Cleanup(func() { x.api.Close(context.Background()) })
	x.access, err = x.api.Access(t.Context())
	fatal(t, err)
	return x
}

func (x *crawl) startOperator(args ...string) *operatorProcess {
	providers := strings.Replace(x.providers, "name: host", "name: "+x.ns, 1)
	return startOperator(x.T, providers,
		append(args, "--namespace", x.ns, "--installation-id", x.ns, "--gateway-url=http://gateway.test:3128", "--max-replacing=100%", "--deletion-poll=1s")...)
}

func (x *crawl) startSite(address string) string {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		exit, _, _ := net.SplitHostPort(r.RemoteAddr)
		if r.URL.Path == "/held" {
			http.NewResponseController(w).Flush()
			select {
			case <-x.release:
			case <-r.Context().Done():
			}
		}
		io.WriteString(w, exit)
	}))
	s.Listener.Close()
	var err error
	s.Listener, err = net.Listen("tcp", address)
	fatal(x.T, err)
	s.Start()
	x.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

// all waits for every Proxy to meet a condition, and returns them.
func (x *crawl) all(what string, met func(*v1alpha1.Proxy) bool) []v1alpha1.Proxy {
	x.Helper()
	var list v1alpha1.ProxyList
	fatal(x.T, x.c.List(x.Context(), &list, client.InNamespace(x.ns)))
	for i := range list.Items {
		until(x.T, x.c, &list.Items[i], what, func() bool { return met(&list.Items[i]) })
	}
	return list.Items
}

// gatewayProcess is a running egress-gateway.
type gatewayProcess struct {
	*crawl
	cmd             *exec.Cmd
	address, status string
}

func (x *crawl) startGateway(args ...string) *gatewayProcess {
	g := &gatewayProcess{crawl: x, address: ports.Address(x.T), status: ports.Address(x.T)}
	g.cmd = exec.Command(filepath.Join(binaries, "egress-gateway"), append(args,
		"--api=http://"+x.operator.api, "--listen", g.address, "--metrics-listen", g.status, "--allow-destinations=127.0.0.0/8", "--access-log")...)
	log := &lockedBuffer{}
	g.cmd.Env, g.cmd.Stderr = append(os.Environ(), gatewayToken), log
	fatal(x.T, g.cmd.Start())
	x.Cleanup(func() {
		g.cmd.Process.Signal(syscall.SIGKILL)
		g.cmd.Wait()
		if text := log.String(); strings.Contains(text, x.access.Password.Reveal()) || strings.Contains(text, "token-of-the") {
			x.Error("the gateway logged a secret")
		} else if x.Failed() {
			x.Logf("the end of the gateway's log:\n%s", text[max(0, len(text)-4000):])
		}
	})
	eventually.True(x.T, "the gateway is ready", func() bool { return g.get("/readyz") == "ok\n" })
	return g
}

func (g *gatewayProcess) get(path string) string {
	resp, err := http.Get("http://" + g.status + path)
	if err != nil {
		return ""
	}
	defer resp.Body.Close()
	body, _ := io.ReadAll(resp.Body)
	return string(body)
}

func (g *gatewayProcess) url(parameters ...string) *url.URL {
	access := g.access
	access.URL = "http://" + g.address
	u, _ := access.ProxyURL(parameters...)
	return u
}

// authorization returns the value of Proxy-Authorization.
func (g *gatewayProcess) authorization(parameters ...string) string {
	login := &http.Request{Header: http.Header{}}
	login.SetBasicAuth(g.url(parameters...).User.Username(), g.access.Password.Reveal())
	return login.Header.Get("Authorization")
}

type tunnel struct {
	net.Conn
	in *bufio.Reader
	// proxy is namespace/name.
	proxy string
}

// connect opens a tunnel to site.
func (g *gatewayProcess) connect(site string, parameters ...string) (*tunnel, error) {
	c, err := net.Dial("tcp", g.address)
	if err != nil {
		return nil, err
	}
	c.SetDeadline(time.Now().Add(2 * eventually.DefaultLimit))
	fmt.Fprintf(c, "CONNECT %s HTTP/1.1\r\nProxy-Authorization: %s\r\n\r\n", site, g.authorization(parameters...))
	t := &tunnel{Conn: c, in: bufio.NewReader(c)}
	resp, err := http.ReadResponse(t.in, nil)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("CONNECT: %s", resp.Status)
	}
	if err != nil {
		c.Close()
		return t, err
	}
	t.proxy = resp.Header.Get("X-Egress-Proxy")
	return t, nil
}

// begin sends a request, and returns the function that reads the exit from the response.
func (t *tunnel) begin(path string) func() (string, error) {
	fmt.Fprintf(t, "GET %s HTTP/1.1\r\nHost: site\r\n\r\n", path)
	resp, err := http.ReadResponse(t.in, nil)
	return func() (string, error) {
		if err != nil {
			return "", err
		}
		exit, err := io.ReadAll(resp.Body)
		return string(exit), err
	}
}

// exit returns the address that site sees for a new tunnel.
func (g *gatewayProcess) exit(site string, parameters ...string) string {
	t, err := g.connect(site, parameters...)
	exit := ""
	if err == nil {
		defer t.Close()
		exit, err = t.begin("/")()
	}
	if err != nil {
		g.Errorf("%v: %v", parameters, err)
	}
	return exit
}

// keepBusy has each of n workers call do until the returned function is called.
func keepBusy(n int, do func(worker int)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var workers sync.WaitGroup
	for i := range n {
		workers.Go(func() {
			for ctx.Err() == nil {
				do(i)
			}
		})
	}
	return func() { cancel(); workers.Wait() }
}

func mergePatch(text string) client.Patch {
	return client.RawPatch("application/merge-patch+json", []byte(text))
}
