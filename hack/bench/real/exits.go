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

// Exit returns the address of the site's listed exit number n, counted from 1.
func (s *site) Exit(n int) string {
	address := s.exits.Addr().As4()
	address[3] = byte(n)
	return netip.AddrFrom4(address).String()
}

// createExits blocks until the site's exits are ready, and returns the flag of epx url that selects
// them.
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

// importList imports the listed exits as External proxies.
func (s *site) importList(ctx context.Context, system *epxup.System, flags []string) error {
	list, err := s.startListed(ctx, system.Sandbox.File("egress-proxy"))
	if err != nil {
		return err
	}
	return system.Import(ctx, s.Object, list, flags...)
}

// startListed starts a proxy for each listed exit that is not dead, and returns the addresses of all.
func (s *site) startListed(ctx context.Context, program string) (list []string, err error) {
	sandbox := harness.Sandbox{Dir: s.Dir}
	for i := range s.Listed {
		exit := s.Exit(i + 1)
		address := net.JoinHostPort(exit, "3128")
		list = append(list, address)
		if i < s.Dead {
			continue
		}

		proxy, err := sandbox.Launch(ctx, program, nil, "--listen", address, "--exit-address", exit, "--allow-destinations", "127.0.0.0/8")
		if err != nil {
			return nil, err
		}
		if err := awaitListener(ctx, proxy, address); err != nil {
			return nil, err
		}
	}
	return list, nil
}
