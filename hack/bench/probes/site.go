package main

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// site is what is probed. It consists of the process of the proxies and the process of the origin
// behind them.
type site struct {
	route
	origin, proxy *harness.Role
}

// route is what a probing process must know about the site.
type route struct {
	ports
	CA []byte
}

// unusedRoute is the route for probes that open no connection.
var unusedRoute = route{Proxy: 3128, Dropping: 3129}

func startSite(ctx context.Context) (*site, error) {
	s := &site{}
	var ready originReady
	var err error
	if s.origin, err = harness.StartRole(ctx, &ready, "origin"); err != nil {
		return nil, err
	}
	s.CA = ready.CA
	s.proxy, err = harness.StartRole(ctx, &s.ports, "proxy", ready.Addr)
	return s, err
}

func (s *site) end() error { return errors.Join(s.proxy.End(), s.origin.End()) }

// arg encodes the route as a command-line argument.
func (r *route) arg() (string, error) {
	text, err := json.Marshal(r)
	return string(text), err
}

func parseRoute(arg string) (r route, err error) {
	err = json.Unmarshal([]byte(arg), &r)
	return r, err
}
