package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	gatewayCount = 2
	// tunnelLife is how long a client keeps its tunnel open after it has fetched a page.
	tunnelLife = 10 * time.Second
)

// gateway is a running egress-gateway.
type gateway struct {
	*harness.Program
	address, metrics string
}

func (w *world) startGateways(ctx context.Context) (all []*gateway, err error) {
	for range gatewayCount {
		g := &gateway{}
		if g.address, err = w.Address(); err != nil {
			return nil, err
		}
		if g.metrics, err = w.Address(); err != nil {
			return nil, err
		}
		g.Program, err = w.Launch(ctx, w.programs.File("egress-gateway"), []string{"GATEWAY_TOKEN=" + gatewayToken},
			"--api", "http://"+w.api, "--listen", g.address, "--metrics-listen", g.metrics, "--allow-destinations", "127.0.0.1/32")
		if err != nil {
			return nil, err
		}
		all = append(all, g)
	}
	return all, nil
}

// browse opens tunnels through the gateways in round-robin order until the load ends. Half of the
// tunnels belong to sessions, and there is one session for every ten Proxies.
func (w *world) browse(ctx context.Context, l *load, gateways []*gateway) (*results, error) {
	body, err := harness.Get(ctx, "http://"+w.api+"/v1/access")
	var access struct{ Username, Password string }
	if err := errors.Join(err, json.Unmarshal(body, &access)); err != nil {
		return nil, err
	}

	tunnels := &results{since: time.Now()}
	l.atRate(w.tunnelRate(), func(ctx context.Context, i int) {
		user := access.Username + ",country=" + countries()[i/4%len(countries())]
		if i%4 < 2 {
			user = fmt.Sprint(access.Username, ",session=s", i/4%(w.n/10))
		}
		l.all.Go(func() {
			w.visit(ctx, gateways[i%len(gateways)].address, harness.ProxyAuthorization(user, access.Password), tunnels)
		})
	})
	return tunnels, nil
}

// visit fetches a page through a new tunnel, and keeps the tunnel open for tunnelLife.
func (w *world) visit(ctx context.Context, gateway, authorization string, tunnels *results) {
	began := time.Now()
	conn, err := harness.Dial(ctx, gateway)
	if err != nil {
		tunnels.add(0, err)
		return
	}
	defer func() { _ = conn.Close() }()

	if err = conn.Tunnel(w.site, authorization); err == nil {
		err = conn.Call([]byte("GET / HTTP/1.1\r\nHost: site\r\n\r\n"), http.StatusNoContent)
	}
	tunnels.add(time.Since(began), err)
	harness.Wait(ctx, tunnelLife)
}

// checkGateways fails unless the gateways know the whole fleet.
func (w *world) checkGateways(ctx context.Context, gateways []*gateway) error {
	for _, g := range gateways {
		families, err := harness.Scrape(ctx, g.metrics)
		if err != nil {
			return err
		}
		if known := value(families["egress_gateway_available_proxies"]); math.IsNaN(known) || known < float64(w.reachable()) {
			return fmt.Errorf("a gateway has %g proxies, want %d", known, w.reachable())
		}
	}
	return nil
}
