//go:build linux

package main

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/test/fakecloud"
)

const (
	// cloudAddresses is far more than a test rents, because the emulator continues with addresses
	// that are not loopback.
	cloudAddresses = 250
	// cloudGuests is how many of those addresses can have a listener.
	cloudGuests = 8
)

// cloudSubnets counts the /24 networks of 127.82.0.0/16 that clouds have taken.
var cloudSubnets atomic.Int32

// emulatedCloud is a cloud account for the user of a demo. Its machines have loopback addresses,
// and refuse connections until a test calls serve or dropPackets.
type emulatedCloud struct {
	*fakecloud.Cloud
	u *user
	// endpoint is the URL of the API, and credentials a file that it accepts.
	endpoint, credentials string
	// port is that of the demo's site, and so is free on the machines' addresses.
	port      string
	addresses []string
}

// newCloud starts a cloud that the providers file does not name yet. It replaces the addresses in o.
func (u *user) newCloud(kind fakecloud.Kind, o fakecloud.Options) *emulatedCloud {
	u.t.Helper()
	subnet := cloudSubnets.Add(1)
	o.Addresses = nil
	for i := range cloudAddresses {
		o.Addresses = append(o.Addresses, fmt.Sprintf("127.82.%d.%d", subnet, i+1))
	}

	c := &emulatedCloud{
		Cloud: fakecloud.New(kind, o), u: u, addresses: o.Addresses,
		credentials: filepath.Join(u.t.TempDir(), "credentials"), port: u.origin[strings.LastIndex(u.origin, ":")+1:],
	}
	api := httptest.NewServer(c.Cloud)
	u.t.Cleanup(api.Close)
	c.endpoint = api.URL
	c.check(os.WriteFile(c.credentials, kind.Credentials(fakecloud.Secret), 0o600))
	return c
}

func (c *emulatedCloud) check(err error) {
	c.u.t.Helper()
	if err != nil {
		c.u.t.Fatal(err)
	}
}

// addProvider appends the cloud to the providers file, and waits for its ProviderHealth. A
// maxInstances of 0 is no limit.
func (c *emulatedCloud) addProvider(name string, maxInstances int, sourceRange string) {
	c.u.t.Helper()
	block := c.Kind.Config(c.endpoint, c.credentials,
		fmt.Sprintf("firewall: {manage: true, sourceRanges: [%s], ports: [%s]}", sourceRange, c.port))
	file, err := os.OpenFile(filepath.Join(c.u.dir, "providers.yaml"), os.O_WRONLY|os.O_APPEND, 0)
	c.check(err)
	_, err = fmt.Fprintf(file, "\n- {name: %s, type: %s, maxInstances: %d, %[2]s: %[4]s}\n",
		name, c.Kind, maxInstances, block)
	c.check(err)
	c.check(file.Close())
	eventually.True(c.u.t, "the provider reporting its type", func() bool {
		return strings.Contains(c.u.kubeGet("/apis/crawl.example.com/v1alpha1/providerhealths/"+name),
			`"type":"`+string(c.Kind)+`"`)
	})
}

// place returns the flag that chooses the cloud's first zone or region.
func (c *emulatedCloud) place() string {
	at := c.Kind.Placement(0)
	if at.Zone != "" {
		return "--zone=" + at.Zone
	}
	return "--region=" + at.Region
}

// loopback returns the flags that keep a pool or a trial to this test's own sockets.
func (c *emulatedCloud) loopback() []string {
	return []string{"--port=" + c.port, "--probe-url=" + c.u.origin + "/"}
}

// listen opens the proxy port of each machine.
func (c *emulatedCloud) listen(config net.ListenConfig) (all []net.Listener) {
	c.u.t.Helper()
	for _, address := range c.addresses[:cloudGuests] {
		l, err := config.Listen(c.u.t.Context(), "tcp4", net.JoinHostPort(address, c.port))
		c.check(err)
		c.u.t.Cleanup(func() { _ = l.Close() })
		all = append(all, l)
	}
	return all
}

// serve runs proxy on each machine.
func (c *emulatedCloud) serve(proxy http.Handler) {
	c.u.t.Helper()
	for _, l := range c.listen(net.ListenConfig{}) {
		go func() { _ = http.Serve(l, proxy) }()
	}
}

// dropPackets makes the machines ignore every packet to the proxy port, as a cloud's firewall does.
func (c *emulatedCloud) dropPackets() {
	c.u.t.Helper()
	dropAll := &unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET | unix.BPF_K}}
	config := net.ListenConfig{Control: func(_, _ string, socket syscall.RawConn) (err error) {
		if failed := socket.Control(func(fd uintptr) {
			err = unix.SetsockoptSockFprog(int(fd), unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, dropAll)
		}); failed != nil {
			return failed
		}
		return err
	}}
	config.SetMultipathTCP(false) // Its sockets take no filter.
	c.listen(config)
}

// workingProxy returns a proxy for plain HTTP that accepts any credentials, and sends every request
// to the demo's site.
func workingProxy(t *testing.T, origin string) http.Handler {
	t.Helper()
	site, err := url.Parse(origin)
	if err != nil {
		t.Fatal(err)
	}

	return &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(site) },
		Transport: &http.Transport{DisableKeepAlives: true},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			w.WriteHeader(http.StatusBadGateway)
			_, _ = io.WriteString(w, err.Error())
		},
	}
}
