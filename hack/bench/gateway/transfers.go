package main

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	longRoundTrip = 150 * time.Millisecond
	// curlWindow is what curl 8 grants to a stream after its request.
	curlWindow = 10 << 20
)

func transferRow(name, what string, measure func(step, context.Context, string) error) row {
	return row{name, steps{func(s step, ctx context.Context) error { return measure(s, ctx, name) }}, []harness.Figure{
		harness.Unbounded("gateway_"+name+"_seconds", what+", with mirror"),
		harness.Unbounded("tunnel_"+name+"_seconds", "the same through a tunnel"),
		harness.AtMost("gateway_"+name+"_ratio", 1.5, "the time with mirror ÷ through a tunnel"),
	}}
}

// distantDownload adds the delay between the gateway and its proxy.
func (s step) distantDownload(ctx context.Context, row string) error {
	s, _, err := s.withDistantProxy(ctx, longRoundTrip)
	if err != nil {
		return err
	}
	p, err := s.startProfiledGateway(ctx, "gateway", row)
	if err != nil {
		return err
	}
	return s.compareWithTunnel(ctx, row, p, func(c *visit) error { return c.get(50<<20, "", io.Discard) })
}

// distantUpload adds the delay between the client and the gateway.
func (s step) distantUpload(ctx context.Context, row string) error {
	p, err := s.startProfiledGateway(ctx, "gateway", row)
	if err != nil {
		return err
	}
	network, err := s.startRelay(ctx, p.client.proxy, longRoundTrip)
	if err != nil {
		return err
	}
	p.client.proxy = network.Addr().String()
	return s.compareWithTunnel(ctx, row, p, func(c *visit) error { return c.http2.Post(c.site, "/0?"+http2Option, 10<<20) })
}

// compareWithTunnel times a transfer with mirror and through a plain tunnel, each on a new connection.
// Each transfer has a session of its own, so that it also opens a new connection to the site.
func (s step) compareWithTunnel(ctx context.Context, row string, p *program, transfer func(*visit) error) error {
	for round := range *rounds {
		tunnel, mirror := s.visitor(p, "h2", fmt.Sprint("default,session=t", round)), s.visitor(p, "h2", fmt.Sprint("default,mirror,session=m", round))
		tunnel.roots.AppendCertsFromPEM(s.siteCA)

		seconds := map[string]float64{}
		for name, v := range map[string]visitor{"tunnel": tunnel, "gateway": mirror} {
			v.lateWindow = curlWindow
			began := time.Now()
			c, err := v.open(ctx)
			if err == nil {
				s.closeLater(c)
				err = transfer(c)
			}
			if err != nil {
				return fmt.Errorf("%s of the %s: %w", row, name, err)
			}

			seconds[name] = time.Since(began).Seconds()
			s.f.Add(name+"_"+row+"_seconds", seconds[name])
		}
		s.f.Add("gateway_"+row+"_ratio", seconds["gateway"]/seconds["tunnel"])
	}
	return nil
}
