package upgrade

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// In a rolling upgrade, the operator is replaced first. The gateway of the release keeps running
// through all of this test.
func TestUpgrade_TheGatewayOfAReleaseWorksWithTheNewOperator(t *testing.T) {
	tier.Full(t, "builds the release")
	eachReleaseSince(t, "95653cd", upgradeUnderAGateway) // the first release with a gateway
}

// startReleaseWithGateway builds the gateway too, and starts the release's operator with a lease
// store and the given flags. upgrade replaces the CRDs and the operator, and leaves the gateway's
// program as it is.
func startReleaseWithGateway(t *testing.T, release string, flags ...string) (h *host, upgrade func()) {
	h = newHost(t, release)
	h.sh.run(`test/upgrade/build "$1" "$2" gateway`, release, h.dir)
	h.sh.in(h.dir).run("kubectl apply -k config/crd && kubectl wait --for=condition=Established crd --all --timeout=2m")

	flags = append(flags, "--lease-store=file://"+filepath.Join(h.dir, "leases.db"), "--drain-timeout=1h")
	stop := h.startOperator("old.log", flags...)
	return h, func() {
		h.sh.run(`kubectl apply -k config/crd && mv "$1"/new/* "$1"/bin/`, h.dir)
		stop()
		h.startOperator("new.log", flags...)
	}
}

func upgradeUnderAGateway(t *testing.T, release string) {
	h, upgrade := startReleaseWithGateway(t, release)
	site, local := startSite(t, "127.0.0.1"), fmt.Sprintf("provider: host, port: %d", h.port)
	createProxies(h.sh, site, map[string]string{"a": local + withLogin, "b": local, "capped": local + ", maxConcurrentLeases: 1"})

	g := startGateway(h, site, "gateway.log")
	cart := g.await(",session=cart,namespace=default", "200")
	session, err := g.api.Session(t.Context(), "cart")
	must(t, err)
	keyed := acquireWithKey(t, "http://"+h.api, crawlerToken, "a", "key")

	upgrade()

	g.await(",session=first-of-the-new-operator,name=a", "200").close()
	cart.fetch()
	cart.close()
	if again := acquireWithKey(t, "http://"+h.api, crawlerToken, "a", "key"); again != keyed {
		t.Errorf("an idempotency key led to %+v and now leads to %+v", keyed, again)
	}

	g.keepsSession(session)
	g.appliesBans()
	g.respectsCaps()
	g.reportsUsage()
	g.holdsUpDrains()
}

type grant struct{ LeaseID, Epoch string }

// acquireWithKey asks for a lease on the proxy with that attribute "name", with an idempotency key.
func acquireWithKey(t *testing.T, api, token, name, key string) (g grant) {
	t.Helper()
	body := fmt.Sprintf(`{"selector": {"name": %q}, "ttlSeconds": 3600, "waitSeconds": 30}`, name)
	req, err := http.NewRequestWithContext(t.Context(), http.MethodPost, api+"/v1/leases", strings.NewReader(body))
	must(t, err)
	req.Header = http.Header{"Authorization": {"Bearer " + token}, "Content-Type": {"application/json"}, "Idempotency-Key": {key}}

	res, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}).Do(req)
	must(t, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	must(t, err)

	if json.Unmarshal(text, &g) != nil || g.LeaseID == "" {
		t.Fatalf("the request for a lease got %s: %s", res.Status, text)
	}
	return g
}

// gateway is a running gateway, and a crawler's access to it.
type gateway struct {
	*host
	address, site string
	api           *client.Client
	access        client.Access
}

func startGateway(h *host, site, log string, flags ...string) *gateway {
	g := &gateway{host: h, address: ports.Address(h.t), site: strings.TrimPrefix(site, "http://")}
	h.start("egress-gateway", log, append(flags, "--api=http://"+h.api, "--listen="+g.address, "--allow-destinations=127.0.0.0/8")...)
	var err error
	g.api, err = client.New(client.Options{BaseURL: "http://" + h.api, Token: crawlerToken})
	must(h.t, err)
	h.t.Cleanup(func() { must(h.t, g.api.Close(context.Background())) })
	g.access, err = g.api.Access(h.t.Context())
	must(h.t, err)
	return g
}

// tunnel is the result of a CONNECT to the site.
type tunnel struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
	// proxy is the namespace/name of the Proxy that carries the tunnel.
	proxy string
}

// connect opens a tunnel, and returns an error unless the status begins with want. parameters are
// appended to the principal in the user name.
func (g *gateway) connect(parameters, want string) (*tunnel, error) {
	conn, err := net.Dial("tcp", g.address)
	if err != nil {
		return nil, err
	}

	c := &tunnel{t: g.t, conn: conn, in: bufio.NewReader(conn)}
	g.t.Cleanup(c.close)
	must(g.t, conn.SetDeadline(time.Now().Add(time.Minute)))

	login := base64.StdEncoding.EncodeToString([]byte(g.access.Username + parameters + ":" + g.access.Password.Reveal()))
	fmt.Fprintf(conn, "CONNECT %s HTTP/1.1\r\nHost: %[1]s\r\nProxy-Authorization: Basic %s\r\n\r\n", g.site, login)
	res, err := http.ReadResponse(c.in, &http.Request{Method: http.MethodConnect})
	if err == nil && !strings.HasPrefix(res.Status, want) {
		err = fmt.Errorf("%s: got %s, want %s", parameters, res.Status, want)
	}
	if err != nil {
		c.close()
		return nil, err
	}

	c.proxy = res.Header.Get("X-Egress-Proxy")
	return c, nil
}

func (g *gateway) expect(parameters, want string) *tunnel {
	g.t.Helper()
	c, err := g.connect(parameters, want)
	must(g.t, err)
	return c
}

func (g *gateway) await(parameters, want string) (c *tunnel) {
	g.t.Helper()
	eventually.Within(time.Minute).Succeeds(g.t, "the gateway's response", func() (err error) {
		c, err = g.connect(parameters, want)
		return err
	})
	return c
}

func (c *tunnel) close() { _ = c.conn.Close() }

// fetch gets the site's page through the tunnel.
func (c *tunnel) fetch() {
	c.t.Helper()
	must(c.t, c.conn.SetDeadline(time.Now().Add(time.Minute)))
	fmt.Fprint(c.conn, "GET / HTTP/1.1\r\nHost: site\r\n\r\n")
	res, err := http.ReadResponse(c.in, nil)
	must(c.t, err)
	defer res.Body.Close()
	if body, err := io.ReadAll(res.Body); err != nil || string(body) != "page" {
		c.t.Fatalf("the tunnel through %s carried %q, %v", c.proxy, body, err)
	}
}

func (g *gateway) keepsSession(before client.LeaseInfo) {
	// After it has reconnected, the gateway asks the operator, which must still recognize the
	// stored selector.
	c := g.expect(",session=cart,namespace=default,strict=true", "200")
	c.close()

	after, err := g.api.Session(g.t.Context(), "cart")
	must(g.t, err)
	if after.ID != before.ID || c.proxy != "default/"+before.Proxy.Name {
		g.t.Errorf("the session had the lease %s on %s, and now has %s on %s", before.ID, before.Proxy.Name, after.ID, c.proxy)
	}

	g.expect(",session=cart,name=b", "400 invalid_parameter")
}

func (g *gateway) appliesBans() {
	const session = ",session=cart,namespace=default"
	banned := g.expect(session, "200")
	must(g.t, g.api.ReportSession(g.t.Context(), "cart", client.Report{Result: client.ResultBanned}))
	if _, err := banned.in.ReadByte(); err == nil || strings.Contains(err.Error(), "timeout") {
		g.t.Errorf("the tunnel through the banned proxy stayed open: %v", err)
	}

	name := strings.TrimPrefix(banned.proxy, "default/")
	g.expect(",wait=0,name="+name, "503 no_match")
	g.expect(session+",strict=true", "503 session_lost")
	moved := g.expect(session, "200")
	moved.close()
	if moved.proxy == banned.proxy {
		g.t.Errorf("the session stayed on %s after a ban", banned.proxy)
	}

	must(g.t, g.api.ClearCooldowns(g.t.Context(), "default", name, ""))
	g.await(",wait=0,name="+name, "200").close()
}

func (g *gateway) respectsCaps() {
	first := g.expect(",name=capped", "200")
	g.expect(",name=capped,wait=0", "503 no_match")

	granted := g.leaseOn("capped")
	eventually.Within(time.Minute).True(g.t, "the gateway extending its lease", func() bool {
		now := g.leaseOn("capped")
		return now.ID == granted.ID && now.ExpiresAt.After(granted.ExpiresAt)
	})

	first.fetch()
	first.close()
	g.expect(",name=capped,wait=30", "200").close()
}

func (g *gateway) leaseOn(proxy string) (found client.LeaseInfo) {
	for l, err := range g.api.Leases(g.t.Context()) {
		must(g.t, err)
		if l.Proxy.Name == proxy {
			found = l
		}
	}
	return found
}

// The usage totals start with the new operator. Since then, the capped proxy has had two tunnels.
func (g *gateway) reportsUsage() {
	eventually.Succeeds(g.t, "the usage of the capped proxy", func() error {
		var all []client.Usage
		for u, err := range g.api.Usage(g.t.Context(), client.UsageByProxy, time.Hour) {
			must(g.t, err)
			if u.Key == "default/capped" && u.Connections == 2 && u.BytesUp > 0 && u.BytesDown > 0 {
				return nil
			}
			all = append(all, u)
		}
		return fmt.Errorf("the usage is %+v", all)
	})
}

func (g *gateway) holdsUpDrains() {
	open := g.expect(",name=b", "200")
	g.sh.run("kubectl delete proxy b --wait=false")
	g.await(",name=b,wait=0", "503 no_match")
	// The drain of an unused proxy starts later and finishes. That shows that only the open tunnel
	// delays the first drain.
	g.sh.run("kubectl delete proxy capped --timeout=2m; kubectl get proxy b")
	open.fetch()
	open.close()
	g.sh.run("kubectl delete proxy b --ignore-not-found --timeout=2m")
}
