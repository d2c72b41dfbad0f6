//go:build linux

package main

import (
	"context"
	"net"
	"net/netip"
	"strconv"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/epxup"
	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

const (
	poolSize = 4
	// mostListed is how many exits fit into a site's range of addresses.
	mostListed = 126
)

// Exit returns the address of the site's listed exit with the number n, from 1.
func (s *site) Exit(n int) string {
	address := s.exits.Addr().As4()
	address[3] = byte(n)
	return netip.AddrFrom4(address).String()
}

// createExits blocks until the site's exits are ready, and returns the flag of epx url that selects them.
func (s *site) createExits(ctx context.Context, system *epxup.System) (selector string, err error) {
	// Probes get the interval that they have outside a demo.
	probes := []string{"--probe-url", system.Up.Site + "/healthy", "--probe-interval", "30s"}
	if s.Listed > 0 {
		return "--attr=source=" + s.Object, s.importList(ctx, system, probes)
	}
	args := append([]string{"create", "pool", s.Object, "--provider", s.Object, "--replicas", strconv.Itoa(poolSize)}, probes...)
	if s.Rotate {
		args = append(args, "--rotate-after-bans", "1", "--rotate-max-per-hour", "100")
	}
	_, err = system.Epx(ctx, args...)
	return "--pool=" + s.Object, err
}

// importList starts a proxy for each listed exit, and imports them as External proxies.
func (s *site) importList(ctx context.Context, system *epxup.System, flags []string) error {
	sandbox := harness.Sandbox{Dir: s.Dir}
	var list []string
	for i := range s.Listed {
		exit := s.Exit(i + 1)
		address := net.JoinHostPort(exit, "3128")
		proxy, err := sandbox.Launch(ctx, system.Sandbox.File("egress-proxy"), nil, "--listen", address, "--exit-address", exit, "--allow-destinations", "127.0.0.0/8")
		if err != nil {
			return err
		}
		if err := awaitListener(ctx, proxy, address); err != nil {
			return err
		}
		list = append(list, address)
	}
	return system.Import(ctx, s.Object, list, flags...)
}
