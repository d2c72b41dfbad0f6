package operator

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// crawl is a real operator with proxies of the local provider, each with its own exit, and a site
// that returns the caller's address.
type crawl struct {
	*world
	providers string
	// env has further variables for the next operator.
	env      []string
	operator *operatorProcess
	api      *api.Client
	access   api.Access
	// site and otherSite are the same server at two addresses. /held sends its headers at once, and
	// its body when release is closed.
	site, otherSite string
	release         chan struct{}
}

func newCrawl(t *testing.T, subnet, proxies int, change func(*v1alpha1.ProxySpec)) *crawl {
	t.Parallel()
	return startCrawl(t, subnet, proxies, change)
}

// startCrawl is newCrawl for a test that has called t.Parallel itself.
func startCrawl(t *testing.T, subnet, proxies int, change func(*v1alpha1.ProxySpec)) *crawl {
	x := &crawl{world: newWorld(t), release: make(chan struct{})}
	x.site, x.otherSite = x.startSite("127.0.0.1:0"), x.startSite(fmt.Sprintf("127.0.%d.200:0", subnet))
	x.providers = providersOf(x.local(subnet, 12))
	x.operator = x.startOperator()

	if change == nil {
		change = func(*v1alpha1.ProxySpec) {}
	}
	for i := range proxies {
		x.add(fmt.Sprint("p", i), x.localProxy(), rarelyProbed, change)
	}

	x.operator.eventually(t, "/v1/proxies", http.StatusOK)
	x.allReady()
	x.use(x.operator)
	return x
}

// use makes p the operator that the crawl and its gateways use.
func (x *crawl) use(p *operatorProcess) {
	var err error
	x.operator, x.api = p, p.client(x.T)
	x.access, err = x.api.Access(x.Context())
	fatal(x.T, err)
}

func (x *crawl) startOperator(args ...string) *operatorProcess {
	return startOperatorWith(x.T, x.env, x.providers, append(args, "--namespace", x.ns, "--installation-id", x.ns, gatewayURL, "--max-replacing=100%", "--deletion-poll=1s")...)
}

func (x *crawl) startSite(address string) string {
	return listen(x.T, address, handling(x.T, func(w http.ResponseWriter, r *http.Request) {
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
}

// gatewayProcess is a running egress-gateway.
type gatewayProcess struct {
	*crawl
	*process
	address, status string
}

func (x *crawl) startGateway(args ...string) *gatewayProcess {
	return x.startGatewayAt(ports.Address(x.T), args...)
}

func (x *crawl) startGatewayAt(address string, args ...string) *gatewayProcess {
	g := &gatewayProcess{crawl: x, address: address, status: ports.Address(x.T)}
	g.process = launch(x.T, filepath.Join(binaries, "egress-gateway"), []string{gatewayToken}, append(args,
		"--api", x.operator.url(), "--listen", g.address, "--metrics-listen", g.status, "--allow-destinations=127.0.0.0/8", "--access-log")...)
	x.Cleanup(func() {
		if text := g.log.String(); strings.Contains(text, x.access.Password.Reveal()) || strings.Contains(text, "token-of-the") {
			x.Error("the gateway logged a secret")
		}
	})

	eventually.True(x.T, "the gateway is ready", func() bool { return g.get("/readyz") == "ok\n" })
	return g
}

func (g *gatewayProcess) get(path string) string { return page(g.status, path) }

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
	// proxy is the namespace/name of the Proxy that carries the tunnel.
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
