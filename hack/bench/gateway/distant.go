package main

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

const (
	roundTrip = 50 * time.Millisecond
	// idleTime is just below the time after which egress-proxy itself closes a connection without a
	// request.
	idleTime = 9 * time.Second
)

func distantFigures() []harness.Figure {
	return []harness.Figure{
		harness.AtLeast("gateway_first_tunnel_round_trips", 3, "the first tunnel through a TLS proxy that is 50 ms away: TCP, TLS and CONNECT"),
		harness.AtMost("gateway_busy_tunnel_round_trips", 1.3, "the mean of new tunnels once that proxy is busy"),
		harness.AtMost("gateway_idle_proxy_connections", 0, "connections to that proxy 9 seconds after its last tunnel"),
	}
}

// distant measures how long a client waits for the response to CONNECT if the gateway's only proxy
// speaks TLS and is far away.
func (s step) distant(ctx context.Context) error {
	const workers, each = 4, 10
	s, network, err := s.withDistantProxy(ctx, roundTrip)
	if err != nil {
		return err
	}
	p, err := s.startGateway(ctx)
	if err != nil {
		return err
	}

	for round := range *rounds + 1 {
		var took [workers * each]time.Duration
		err := harness.Each(ctx, len(took), workers, func(i int) (err error) {
			took[i], err = p.client.timeTunnel(ctx)
			return err
		})
		if err != nil {
			return err
		}

		var sum time.Duration
		for _, d := range took {
			sum += d
		}
		if round > 0 { // The first round makes the proxy busy.
			s.f.Add("gateway_busy_tunnel_round_trips", sum.Seconds()/float64(len(took))/roundTrip.Seconds())
		}
	}

	if err := p.Lives(ctx, idleTime); err != nil {
		return err
	}
	s.f.Add("gateway_idle_proxy_connections", float64(network.open.Load()))

	took, err := p.client.timeTunnel(ctx)
	s.f.Add("gateway_first_tunnel_round_trips", took.Seconds()/roundTrip.Seconds())
	return err
}

// startTLSProxy starts egress-proxy with TLS, and returns its address and its certificate in PEM form.
func (s step) startTLSProxy(ctx context.Context) (address string, certificate []byte, err error) {
	pair, _, err := harness.Issue("127.0.0.1")
	if err != nil {
		return "", nil, err
	}
	key, keyErr := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	address, addressErr := s.sandbox.Address()
	certificate = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: pair.Certificate[0]})
	file := s.sandbox.File("proxy.pem")
	err = os.WriteFile(file, append(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}), certificate...), 0o600)
	if err := errors.Join(keyErr, addressErr, err); err != nil {
		return "", nil, err
	}

	_, err = s.sandbox.Launch(ctx, s.File("egress-proxy"), nil, "--listen", address, "--tls-file", file, "--allow-destinations=127.0.0.1/32")
	return address, certificate, err
}

// withDistantProxy starts a new TLS proxy behind a relay that adds the round trip. It returns the
// relay, and a copy of s whose API offers only that proxy.
func (s step) withDistantProxy(ctx context.Context, roundTrip time.Duration) (step, *relay, error) {
	address, certificate, err := s.startTLSProxy(ctx)
	if err != nil {
		return s, nil, err
	}
	network, err := s.startRelay(ctx, address, roundTrip)
	if err != nil {
		return s, nil, err
	}

	store := fleet.NewStore()
	addProxy(store, "distant", network.Addr().String(), certificate)
	own := *s.world
	s.world = &own
	return s, network, s.startAPI(ctx, store)
}

// timeTunnel fetches a page through a new tunnel, and returns how long it took to open the tunnel.
func (c client) timeTunnel(ctx context.Context) (time.Duration, error) {
	began := time.Now()
	conn, err := harness.Dial(ctx, c.proxy)
	if err != nil {
		return 0, err
	}

	err = conn.Tunnel(c.site, c.authorization)
	took := time.Since(began)
	if err == nil {
		err = c.fetch(conn, "", "", page)
	}
	return took, errors.Join(err, conn.Close())
}
