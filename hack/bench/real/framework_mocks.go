//go:build linux

package main

import (
	"context"
	"errors"
	"flag"
	"net"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
	"github.com/egress-proxies/egress-proxies-operator/test/flakyproxy"
)

// mostOwnPorts is the longest list whose mock proxies each get a socket.
const mostOwnPorts = 1000

var mockSeed = flag.Uint64("seed", 1, "the `seed` of the mock proxies in the rows with Scrapy and Crawlee")

// mocks describes the mock proxies of a row, and what the frameworks must achieve through them.
type mocks struct {
	// Profile is shared, free or long, as in package flakyproxy.
	Profile string
	// Timeout is the time for each try of a framework that crawls alone.
	Timeout time.Duration
	// MostTime bounds a framework's time behind the gateway, as a multiple of its time alone.
	MostTime float64 `yaml:"mostTime"`
	// MostTunnels bounds the tunnels that the gateway opens for each page, unless it is 0.
	MostTunnels float64 `yaml:"mostTunnels"`
}

func (m mocks) profile() (flakyproxy.Profile, error) {
	for _, p := range []flakyproxy.Profile{flakyproxy.Shared(), flakyproxy.Free(), flakyproxy.Long()} {
		if p.Name == m.Profile {
			return p, nil
		}
	}
	return flakyproxy.Profile{}, errors.New("mocks.profile must be shared, free or long")
}

func (m mocks) validate() error {
	if m.Timeout <= 0 || m.MostTime <= 0 {
		return errors.New("mocks needs timeout and mostTime")
	}
	_, err := m.profile()
	return err
}

// startMocks serves the row's mock proxies until ctx ends. probe is the host:port of the health checks.
func (s *site) startMocks(ctx context.Context, probe string) (*flakyproxy.Pool, error) {
	profile, err := s.Mocks.profile()
	if err != nil {
		return nil, err
	}

	// A proxy that forges the certificate still delivers the true page, so that a framework which
	// verifies no certificates loses nothing by it.
	impostor, _, err := harness.Serve(ctx, s.Address, s, false)
	if err != nil {
		return nil, err
	}

	return flakyproxy.Start(ctx, flakyproxy.Options{
		Profile: profile, Seed: *mockSeed,
		Site: net.JoinHostPort(s.Host, "443"), Probe: probe, Impostor: impostor.Host,
		Dial: s.dialFromExit, SharePort: profile.Entries > mostOwnPorts,
	})
}

// dialFromExit connects from the site's own range of exits, because its log counts only those.
func (s *site) dialFromExit(ctx context.Context, mock net.IP, address string) (net.Conn, error) {
	number := int(mock[len(mock)-1])
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(s.Exit(number))}}
	return dialer.DialContext(ctx, "tcp", address)
}
