package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

func inspectedRows() []row {
	return []row{
		inspectedRow("inspected_2kib", target{bound: 0.8, goal: 0.5}, keepAliveGets(200, page)),
		inspectedRow("inspected_100kib", target{bound: 0.5}, keepAliveGets(80, 100<<10)),
		compressedRow(),
		inspectedRow("inspected_connect", target{bound: 1}, func(ctx context.Context, c client, _ []*harness.Conn) (int, error) {
			const each = 30
			return clients * each, harness.Each(ctx, clients*each, clients, func(int) error { return c.fetchInTunnel(ctx, page) })
		}),
		{"inspected_idle", steps{step.inspectedIdle}, []harness.Figure{
			harness.AtMost("gateway_idle_inspected_kib", 64, "resident memory per idle inspected connection"),
			harness.Unbounded("squid_idle_inspected_kib", "the same for Squid"),
		}},
		slowRow("inspected_slow", step.visitUnmirrored),
	}
}

// inspectedWorkload returns how many connections or requests it has completed. It gets one open
// connection for each client.
type inspectedWorkload func(context.Context, client, []*harness.Conn) (int, error)

func keepAliveGets(each, size int) inspectedWorkload {
	return func(ctx context.Context, c client, conns []*harness.Conn) (int, error) {
		return len(conns) * each, harness.Each(ctx, len(conns), len(conns), func(i int) error {
			for range each {
				if err := c.fetch(conns[i], "", "", size); err != nil {
					return err
				}
			}
			return nil
		})
	}
}

// inspectedRow applies the target to the gateway's CPU time divided by that of Squid or mitmproxy,
// whichever uses less.
func inspectedRow(name string, t target, load inspectedWorkload) row {
	r := row{name: name, steps: steps{func(s step, ctx context.Context) error { return s.inspectedCPU(ctx, name, load) }}}
	for _, program := range []string{"gateway", "squid", "mitmproxy"} {
		r.figures = append(r.figures, harness.Unbounded(program+"_"+name+"_cpu_micros", "CPU time per connection or request"))
	}
	r.figures = append(r.figures, t.figure("gateway_"+name+"_ratio", "the gateway's CPU time ÷ the cheaper peer's"))
	return r
}

// handshake starts TLS in a tunnel, and fails unless the proxy, and not the site, terminates TLS.
func (c client) handshake(ctx context.Context, conn *harness.Conn) error {
	return conn.StartTLS(ctx, &tls.Config{
		// Squid puts an address into its certificates as a host name, which Go would reject.
		InsecureSkipVerify: true,
		// Squid's OpenSSL may have no post-quantum exchange, and all programs should do the same work.
		CurvePreferences: []tls.CurveID{tls.X25519},
		// Like curl, the client accepts session tickets. It never resumes a session.
		ClientSessionCache: tls.NewLRUClientSessionCache(1),
		VerifyConnection: func(state tls.ConnectionState) error {
			if bytes.Equal(state.PeerCertificates[0].Raw, c.siteCertificate) {
				return errors.New("the tunnel is not inspected")
			}
			return nil
		},
	})
}

func (s step) inspectedCPU(ctx context.Context, row string, load inspectedWorkload) error {
	programs, err := s.startInspectors(ctx, row)
	if err != nil {
		return err
	}

	conns := map[*program][]*harness.Conn{}
	for _, p := range programs {
		if conns[p], err = s.hold(ctx, p, clients); err != nil {
			return err
		}
	}

	all, err := s.compare(row, programs, func(p *program) (int, error) { return load(ctx, p.client, conns[p]) })
	for _, micros := range all {
		s.f.Add("gateway_"+row+"_ratio", micros["gateway"]/min(micros["squid"], micros["mitmproxy"]))
	}
	return err
}

// inspectedIdle leaves out mitmproxy, which would need a higher limit on open files.
func (s step) inspectedIdle(ctx context.Context) error {
	programs, err := s.startInspectors(ctx, "inspected_idle")
	if err != nil {
		return err
	}
	return s.measureIdle(ctx, "_idle_inspected_kib", programs[:2])
}

// hold opens n tunnels and sends one request through each. They stay open until the step ends.
func (s step) hold(ctx context.Context, p *program, n int) (conns []*harness.Conn, err error) {
	for range n {
		conn, err := p.client.tunnel(ctx, page)
		if err != nil {
			return nil, fmt.Errorf("opening tunnels through %s: %w", p.Name, err)
		}
		s.closeLater(conn)
		conns = append(conns, conn)
	}
	return conns, nil
}

func (s step) closeLater(conn io.Closer) {
	s.sandbox.OnClose(func() error {
		_ = conn.Close() // TLS reports an error if the proxy has closed the idle connection first.
		return nil
	})
}
