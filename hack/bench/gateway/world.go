package main

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/authority"
	api "github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const gatewayToken = "token-of-its-gateways"

// world is what the programs under test have in common.
type world struct {
	*harness.Sandbox
	site, api, password string
	upstreams           []string
	ledger              *lease.Ledger

	// tlsSite is the site with HTTPS. Its certificate is in DER form, and its CA in PEM.
	tlsSite                 string
	siteCertificate, siteCA []byte
	// inspectionCA is a certificate and its key, in PEM.
	inspectionCA []byte
	// copiedHellos counts the site's handshakes that began with a visitor's ClientHello, and
	// otherHellos counts the rest.
	copiedHellos, otherHellos *atomic.Int64
	slow                      *slowSite
	html                      compressedPage
}

func newWorld(ctx context.Context, s *harness.Sandbox) (*world, error) {
	w := &world{Sandbox: s, copiedHellos: new(atomic.Int64), otherHellos: new(atomic.Int64), slow: &slowSite{}}
	if err := w.Build(ctx, "./cmd/egress-proxy", "./cmd/egress-gateway"); err != nil {
		return w, err
	}
	if err := w.startSite(); err != nil {
		return w, err
	}

	store := fleet.NewStore()
	for i := range 4 {
		p, err := w.launch(ctx, s, w.File("egress-proxy"), func(address string) ([]string, error) {
			return []string{"--listen", address, "--allow-destinations=127.0.0.1/32", "--max-connections=8192", "--idle-timeout=1h"}, nil
		})
		if err != nil {
			return w, err
		}
		w.upstreams = append(w.upstreams, p.client.proxy)
		addProxy(store, strconv.Itoa(i), p.client.proxy, nil)
	}
	return w, w.startAPI(ctx, store)
}

// addProxy adds a healthy proxy, which speaks TLS if it has a certificate.
func addProxy(store *fleet.Store, name, address string, certificate []byte) {
	endpoint := fleet.Endpoint{Scheme: "http", Host: "127.0.0.1", Port: int32(netip.MustParseAddrPort(address).Port()), Certificate: string(certificate)}
	if certificate != nil {
		endpoint.Scheme = "https"
	}

	key := types.NamespacedName{Namespace: "bench", Name: name}
	store.Apply(&fleet.Proxy{Key: key, UID: name, Mode: v1alpha1.ModeManaged, Provisioned: true, Endpoint: endpoint})
	store.SetVerdict(key, fleet.Verdict{Subject: store.Get(key).Subject(), Health: fleet.Healthy})
}

// These are options in the query. closeOption makes the site close the connection, and http2Option
// makes it reject any version other than HTTP/2.
const closeOption, http2Option = "&close", "&h2"

// countHello counts a ClientHello, and changes nothing about the handshake.
func (w *world) countHello(hello *tls.ClientHelloInfo) (*tls.Config, error) {
	if slices.Contains(hello.CipherSuites, visitorCipher) && !slices.Contains(hello.CipherSuites, tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256) {
		w.copiedHellos.Add(1)
	} else {
		w.otherHellos.Add(1)
	}
	return nil, nil //nolint:nilnil // it keeps the listener's configuration
}

// startSite serves /N with N bytes and a compressed page at htmlPath, over HTTP and HTTPS.
func (w *world) startSite() error {
	certificate, ca, err := harness.Issue("127.0.0.1")
	if err != nil {
		return err
	}
	if w.html, err = newCompressedPage(); err != nil {
		return err
	}

	l, err := net.Listen("tcp", "127.0.0.1:0")
	secure, secureErr := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2", "http/1.1"}, GetConfigForClient: w.countHello,
	})
	if err := errors.Join(err, secureErr); err != nil {
		return err
	}

	block, slow, html := make([]byte, 1<<20), w.slow, w.html
	// Like nginx, the site lets a client upload at any speed.
	windows := &http.HTTP2Config{MaxReceiveBufferPerStream: 16 << 20, MaxReceiveBufferPerConnection: 16 << 20}
	s := &http.Server{HTTP2: windows, ErrorLog: log.New(io.Discard, "", 0), Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if _, err := io.Copy(io.Discard, r.Body); err != nil {
			panic(http.ErrAbortHandler)
		}
		if strings.Contains(r.URL.RawQuery, http2Option) && r.ProtoMajor != 2 {
			w.WriteHeader(http.StatusHTTPVersionNotSupported)
			return
		}
		if strings.Contains(r.URL.RawQuery, closeOption) {
			w.Header().Set("Connection", "close")
		}

		if r.URL.Path == htmlPath {
			html.send(w, r)
			return
		}
		n, _ := strconv.Atoi(r.URL.Path[1:])
		if strings.Contains(r.URL.RawQuery, slowOption) {
			slow.send(w, r, block[:n])
			return
		}

		w.Header().Set("Content-Length", strconv.Itoa(n))
		for ; n > 0; n -= len(block) {
			if _, err := w.Write(block[:min(n, len(block))]); err != nil {
				return
			}
		}
	})}

	go func() { _ = s.Serve(l) }()
	go func() { _ = s.Serve(secure) }()
	w.OnClose(s.Close)
	w.site, w.tlsSite = l.Addr().String(), secure.Addr().String()
	w.siteCertificate, w.siteCA = certificate.Certificate[0], ca
	return nil
}

func (w *world) startAPI(ctx context.Context, store *fleet.Store) (err error) {
	if w.ledger, err = lease.New(lease.Options{Fleet: store, Clock: clock.RealClock{}}); err != nil {
		return err
	}

	certificate, key, err := authority.Generate(time.Now())
	if err != nil {
		return err
	}
	w.inspectionCA = append(key, certificate...)
	ca, err := authority.Parse(w.inspectionCA, w.inspectionCA)
	if err != nil {
		return err
	}

	s, err := server.New(server.Options{
		Token: harness.Token, Fleet: store, Ledger: w.ledger, Clock: clock.RealClock{}, Gateway: server.GatewayOptions{Token: gatewayToken},
		Inspection: server.InspectionOptions{Authority: func() *authority.Authority { return ca }},
	})
	if err != nil {
		return err
	}

	go func() { _ = w.ledger.Start(ctx) }()
	listener := s.Listener("127.0.0.1:0", nil)
	go func() { _ = listener.Start(ctx) }()
	address, err := listener.Addr(ctx)
	if err != nil {
		return err
	}
	w.api = "http://" + address.String()

	c, err := api.New(api.Options{BaseURL: w.api, Token: harness.Token})
	if err != nil {
		return err
	}
	defer func() { _ = c.Close(ctx) }()
	access, err := c.Access(ctx)
	w.password = access.Password.Reveal()
	return err
}
