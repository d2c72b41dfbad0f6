package gateway_test

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/proxyspec"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/wire"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/eventually"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/installed"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/tier"
)

// remoteHost is the host of the proxies behind Tinyproxy, because the gateway would reach a
// loopback address directly. It is never dialled.
const remoteHost = "192.0.2.1"

// startTinyproxy starts a Tinyproxy that serves maxClients connections. Its parent proxy leads each
// tunnel to the same port on loopback.
func (w *web) startTinyproxy(maxClients int) *upstream.Via {
	installed.Need(w, "tinyproxy")
	_, parent, _ := w.serve(forwardproxy.Config{
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			port := netip.MustParseAddrPort(address).Port()
			return new(net.Dialer).DialContext(ctx, network, fmt.Sprint("127.0.0.1:", port))
		},
	})

	port, file := ports.Reserve(w), filepath.Join(w.TempDir(), "tinyproxy.conf")
	const config = "Listen 127.0.0.1\nPort %d\nMaxClients %d\nUpstream http %s\nLogLevel Critical\n"
	w.must(os.WriteFile(file, fmt.Appendf(nil, config, port, maxClients, parent), 0o600))
	cmd := exec.CommandContext(w.Context(), "tinyproxy", "-d", "-c", file)
	w.must(cmd.Start())
	w.Cleanup(func() { cmd.Wait() })

	via := &upstream.Via{Proxy: proxyspec.Proxy{Scheme: proxyspec.HTTP, Host: "127.0.0.1", Port: uint16(port)}}
	eventually.Succeeds(w, "Tinyproxy listens", func() error {
		c, err := net.Dial("tcp", via.Proxy.Address())
		if err == nil {
			c.Close()
		}
		return err
	})
	return via
}

func TestFullVia_IdleConnectionsOfOtherProxiesGiveWay(t *testing.T) {
	tier.Standard(t)
	const maxClients, proxies, pages = 12, 16, 32
	w := newWeb(t, emptyPage)
	via := w.startTinyproxy(maxClients)
	for n := range proxies {
		w.addExit(fmt.Sprint("remote", n), func(p *fleet.Proxy) { p.Endpoint.Host = remoteHost })
	}
	g := w.startInspector(func(o *gateway.Options) {
		o.Via = via
		makingRoomSoon(o)
	})

	c := g.crawler("")
	for n := 0; n < pages && !t.Failed(); n++ {
		w.want("the status", fmt.Sprint(c.get(fmt.Sprint("/", n)).StatusCode), "200")
		g.wantNoFailedTry()
	}

	used := map[string]bool{}
	for _, v := range w.seen() {
		used[v.exit] = true
	}
	if len(used) <= maxClients {
		t.Fatalf("only %d proxies were used, which cannot fill Tinyproxy", len(used))
	}

	// The health probes have their own dialer, and cannot make the gateway close a connection.
	prober := upstream.Dialer{Via: via}
	port := uint16(w.fleet.Get(key("remote0")).Endpoint.Port)
	remote := &proxyspec.Proxy{Scheme: proxyspec.HTTP, Host: remoteHost, Port: port}
	for range maxClients / 4 {
		conn, err := prober.Dial(t.Context(), remote, wire.Deadline(eventually.DefaultLimit))
		if err != nil {
			t.Fatal("no room is left for a probe:", err)
		}
		defer conn.Cut()
	}
}
