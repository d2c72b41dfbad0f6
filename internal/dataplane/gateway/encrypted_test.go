package gateway_test

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/base64"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/input/proxytls"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/ports"
	"github.com/egress-proxies/egress-proxies-operator/internal/testutil/servers"
)

// capture is a listener that records every byte of its connections, in both directions.
type capture struct {
	net.Listener
	mu   sync.Mutex
	seen bytes.Buffer
	// logins counts the credentials that the proxy behind it has received.
	logins atomic.Int32
}

func (c *capture) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return captured{conn, c}, nil
}

func (c *capture) record(p []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.seen.Write(p)
}

func (c *capture) shows(text string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return strings.Contains(c.seen.String(), text)
}

type captured struct {
	net.Conn
	by *capture
}

func (c captured) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.by.record(p[:n])
	return n, err
}

func (c captured) Write(p []byte) (int, error) {
	c.by.record(p)
	return c.Conn.Write(p)
}

func (r *rig) newKeyPair() (pair *tls.Certificate, certificate string) {
	s, err := proxytls.NewSecret("")
	r.must(err)
	parsed, err := tls.X509KeyPair(s.Data["tls.crt"], s.Data["tls.key"])
	r.must(err)
	return &parsed, string(s.Data["tls.crt"])
}

// addCapturedProxy starts a Managed proxy that presents pair, or speaks plain HTTP if that is nil.
// The fleet expects the certificate pinned.
func (r *rig) addCapturedProxy(name string, pair *tls.Certificate, pinned string) *capture {
	c := &capture{Listener: servers.Listen(r, ports.Address(r))}
	var served net.Listener = c
	if pair != nil {
		served = tls.NewListener(c, &tls.Config{Certificates: []tls.Certificate{*pair}})
	}
	servers.Proxy(r, served, forwardproxy.Config{
		Authorize: func(_, password string, _ bool) bool {
			c.logins.Add(1)
			return password == "the-password"
		},
		Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, r.site.Listener.Addr().String())
		},
	})

	endpoint := fleet.Endpoint{Scheme: "http", Host: "127.0.0.1", Port: servers.Port(c)}
	if pinned != "" {
		endpoint.Scheme, endpoint.Certificate = "https", pinned
	}
	r.put(&fleet.Proxy{
		Key: key(name), UID: name, Mode: v1alpha1.ModeManaged, Provisioned: true,
		Attributes: map[string]string{"name": name},
		Endpoint:   endpoint, Credentials: &provider.Credentials{Username: "user", Password: "the-password"},
	})
	return c
}

var capturedLogin = base64.StdEncoding.EncodeToString([]byte("user:the-password"))

func TestEncryption_ACaptureShowsNeitherThePasswordNorTheSite(t *testing.T) {
	r := newRig(t)
	pair, certificate := r.newKeyPair()
	captures := map[string]*capture{
		"plain":     r.addCapturedProxy("plain", nil, ""),
		"encrypted": r.addCapturedProxy("encrypted", pair, certificate),
	}

	g := r.startGateway()
	for name, c := range captures {
		r.want("a tunnel", g.via("shop.test", ",name="+name), name)
		r.want("a plain request", g.send("GET http://shop.test/", g.credentials(",name="+name)).proxy, name)
		for _, text := range []string{capturedLogin, "shop.test"} {
			if got := c.shows(text); got != (name == "plain") {
				t.Errorf("the capture of the %s proxy shows %s: %v", name, text, got)
			}
		}
	}
}

func TestEncryption_AProxyWithAnotherCertificateIsNeverUsed(t *testing.T) {
	r := newRig(t)
	pair, certificate := r.newKeyPair()
	other, _ := r.newKeyPair()
	r.addCapturedProxy("good", pair, certificate)
	impostors := map[string]*capture{
		"other": r.addCapturedProxy("other", other, certificate),
		"copied": r.addCapturedProxy("copied",
			&tls.Certificate{Certificate: pair.Certificate, PrivateKey: other.PrivateKey}, certificate),
		"chained": r.addCapturedProxy("chained", &tls.Certificate{
			Certificate: [][]byte{other.Certificate[0], pair.Certificate[0]}, PrivateKey: other.PrivateKey,
		}, certificate),
		"plain": r.addCapturedProxy("plain", nil, certificate),
	}

	g := r.startGateway()
	for name := range impostors {
		if got := g.connect("shop.test", ",name="+name); got.StatusCode != http.StatusBadGateway {
			t.Errorf("a tunnel through %s got %s", name, got.Status)
		}
	}

	r.want("a tunnel through the genuine proxy", g.via("shop.test", ",name=good"), "good")
	for range 5 { // There are more impostors than one request has tries.
		if got := g.via("shop.test", ""); got != "good" && got != "502 upstream_failed" {
			t.Errorf("a tunnel through any proxy got %s", got)
		}
	}

	for name, c := range impostors {
		if c.logins.Load() > 0 || c.shows(capturedLogin) {
			t.Errorf("%s has received the password", name)
		}
	}
}
