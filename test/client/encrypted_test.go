package client_test

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxytls"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

func TestTransportAcceptsOnlyTheCertificateOfItsLease(t *testing.T) {
	t.Parallel()
	w := newWeb(t)
	own, err := proxytls.NewSecret("")
	must(t, err)
	other, err := proxytls.NewSecret("")
	must(t, err)
	pair, err := tls.X509KeyPair(own.Data["tls.crt"], own.Data["tls.key"])
	must(t, err)

	l := tls.NewListener(servers.Listen(t, servers.AnyPort), &tls.Config{Certificates: []tls.Certificate{pair}})
	servers.Proxy(t, l, forwardproxy.Config{Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
		if !strings.HasSuffix(address, ":443") {
			return nil, &net.OpError{Op: "dial", Err: context.DeadlineExceeded}
		}
		return new(net.Dialer).DialContext(ctx, network, w.secure.Listener.Addr().String())
	}})

	through := func(name string, certificate []byte) *client.Transport {
		w.putAt(name, l.Addr().String(), func(p *fleet.Proxy) {
			p.Attributes = map[string]string{"name": name}
			p.Endpoint.Scheme, p.Endpoint.Certificate = "https", string(certificate)
		})
		return w.transport(client.TransportOptions{Lease: client.Request{Selector: map[string]string{"name": name}, Schemes: []string{"https"}}})
	}

	if _, err := w.send(through("impostor", other.Data["tls.crt"]), http.MethodGet, "https://shop.test/", nil); err == nil || !strings.Contains(err.Error(), "another certificate") {
		t.Errorf("a proxy with another certificate gave the error %v", err)
	}

	genuine := through("genuine", own.Data["tls.crt"])
	if status, body := w.get(genuine, "https://shop.test/"); status != http.StatusOK || body != "hello" {
		t.Errorf("got %d %q", status, body)
	}

	resp, err := w.send(genuine, http.MethodGet, "http://shop.test/", nil)
	must(t, err)
	defer resp.Body.Close()
	if got := client.DefaultClassify(resp, nil); got != "" {
		t.Errorf("the proxy's own %s counts as %q of the site", resp.Status, got)
	}
}
