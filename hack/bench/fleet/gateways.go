package main

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"sync/atomic"
	"time"
)

const (
	gatewayCount = 2
	// tunnelLife is how long a client keeps its tunnel open after it has fetched a page.
	tunnelLife = 10 * time.Second
)

// gateway is a running egress-gateway.
type gateway struct {
	*process
	address, metrics string
}

func (w *world) gateways(ctx context.Context) (all []*gateway, err error) {
	for range gatewayCount {
		g := &gateway{}
		if g.address, err = w.reserve(); err != nil {
			return nil, err
		}
		if g.metrics, err = w.reserve(); err != nil {
			return nil, err
		}
		g.process, err = w.launch(ctx, "egress-gateway", []string{"GATEWAY_TOKEN=" + gatewayToken},
			"--api", "http://"+w.api, "--listen", g.address, "--metrics-listen", g.metrics, "--allow-destinations", "127.0.0.1/32")
		if err != nil {
			return nil, err
		}
		all = append(all, g)
	}
	return all, nil
}

// traffic counts the tunnels that clients have opened through the gateways.
type traffic struct {
	began           time.Time
	fetched, failed atomic.Int64
	lastError       atomic.Pointer[error]
}

// browse opens tunnels through the gateways in turn until the load ends. Half of them belong to sessions, of which there is one for
// every ten Proxies.
func (w *world) browse(ctx context.Context, l *load, gateways []*gateway) (*traffic, error) {
	body, err := get(ctx, "http://"+w.api+"/v1/access")
	var access struct{ Username, Password string }
	if err := errors.Join(err, json.Unmarshal(body, &access)); err != nil {
		return nil, err
	}
	t := &traffic{began: time.Now()}
	l.atRate(w.tunnelRate(), func(ctx context.Context, i int) {
		user := access.Username + ",country=" + countries()[i/4%len(countries())]
		if i%4 < 2 {
			user = fmt.Sprint(access.Username, ",session=s", i/4%(w.n/10))
		}
		l.all.Go(func() {
			if err := t.visit(ctx, gateways[i%len(gateways)].address, user+":"+access.Password, w.site); err != nil && ctx.Err() == nil {
				t.failed.Add(1)
				t.lastError.Store(&err)
			}
		})
	})
	return t, nil
}

func (t *traffic) visit(ctx context.Context, gateway, credentials, site string) error {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", gateway)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	if err := conn.SetDeadline(time.Now().Add(30 * time.Second)); err != nil {
		return err
	}
	answers := bufio.NewReader(conn)
	for _, request := range []string{
		"CONNECT " + site + " HTTP/1.1\r\nProxy-Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(credentials)),
		"GET / HTTP/1.1",
	} {
		if _, err := io.WriteString(conn, request+"\r\nHost: "+site+"\r\n\r\n"); err != nil {
			return err
		}
		res, err := http.ReadResponse(answers, nil) //nolint:bodyclose // neither has a body, and closing would wait for the tunnel's end
		if err != nil {
			return err
		}
		if res.StatusCode >= http.StatusMultipleChoices {
			return errors.New(res.Status)
		}
	}
	t.fetched.Add(1)
	return wait(ctx, tunnelLife)
}

// report notes the memory of the gateways. It fails unless they have known the whole fleet and have carried their traffic.
func (t *traffic) report(ctx context.Context, w *world, gateways []*gateway, f figures) error {
	fetched, asked := float64(t.fetched.Load()), time.Since(t.began).Seconds()*w.tunnelRate()
	note("%.0f of %.0f tunnels were opened, and %d failed", fetched, asked, t.failed.Load())
	if err := t.lastError.Load(); err != nil {
		return fmt.Errorf("a tunnel failed: %w", *err)
	}
	if fetched < 0.95*asked {
		return errors.New("the gateways have not carried their traffic")
	}
	for _, g := range gateways {
		families, err := scrape(ctx, g.metrics)
		if err := errors.Join(err, g.peak(f, "fleet_gateway_rss_mib")); err != nil {
			return err
		}
		if known := value(families["egress_gateway_available_proxies"]); math.IsNaN(known) || known < float64(w.reachable()) {
			return fmt.Errorf("a gateway has %g proxies, want %d", known, w.reachable())
		}
	}
	return nil
}
