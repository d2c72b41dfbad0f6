package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// program is a running proxy and a client of it.
type program struct {
	*harness.Program
	client client
}

// launch starts a proxy with the arguments that args returns for a free address, and waits until a page
// can be fetched through it. Every program gets the same credentials, and only the gateway checks them.
func (w *world) launch(ctx context.Context, s *harness.Sandbox, path string, args func(address string) ([]string, error)) (*program, error) {
	return launchFor(ctx, s, client{site: w.site, authorization: harness.ProxyAuthorization("default", w.password)}, path, args)
}

func launchFor(ctx context.Context, s *harness.Sandbox, c client, path string, args func(address string) ([]string, error), env ...string) (*program, error) {
	address, err := s.Address()
	if err != nil {
		return nil, err
	}
	all, err := args(address)
	if err != nil {
		return nil, err
	}

	c.proxy = address
	p := &program{client: c}
	if p.Program, err = s.Launch(ctx, path, append(env, "GATEWAY_TOKEN="+gatewayToken), all...); err != nil {
		return nil, err
	}
	p.Name = strings.TrimPrefix(p.Name, "egress-")
	return p, p.Await(ctx, 30*time.Second, func() error { return p.client.fetchInTunnel(ctx, page) })
}

func (s step) startAll(ctx context.Context) ([]*program, error) {
	gateway, err := s.startGateway(ctx)
	squid, squidErr := s.startConfigured(ctx, "squid", squidConfig, squidPeer, squidArgs()...)
	haproxy, haproxyErr := s.startConfigured(ctx, "haproxy", haproxyConfig, "  server p%[2]s %[1]s:%[2]s\n", "-db")
	return []*program{gateway, squid, haproxy}, errors.Join(err, squidErr, haproxyErr)
}

func (s step) startGateway(ctx context.Context) (*program, error) {
	return s.launch(ctx, s.sandbox, s.File("egress-gateway"), func(address string) ([]string, error) {
		return s.gatewayArgs(address), nil
	})
}

func (s step) gatewayArgs(address string) []string {
	return []string{"--listen", address, "--api", s.api, "--allow-destinations=127.0.0.1/32"}
}

func squidArgs() []string { return []string{"-N", "-n", fmt.Sprint("bench", os.Getpid())} }

const squidPeer = "cache_peer %[1]s parent %[2]s 0 no-query no-digest no-netdb-exchange round-robin name=p%[2]s\n"

const squidConfig = `http_port %s
http_access allow all
never_direct allow all
cache deny all
cache_mem 0
access_log none
cache_log /dev/null
pid_filename none
pinger_enable off
dns_nameservers 127.0.0.1
visible_hostname squid.test
max_filedescriptors 8192
`

const haproxyConfig = `global
  maxconn 4000
listen proxy
  bind %s
  mode tcp
  balance roundrobin
  timeout connect 10s
  timeout client 10m
  timeout server 10m
`

func (s step) startConfigured(ctx context.Context, name, config, perUpstream string, args ...string) (*program, error) {
	return s.launch(ctx, s.sandbox, name, func(address string) ([]string, error) {
		return s.configure(name, fmt.Sprintf(config, address), perUpstream, args...)
	})
}

// configure writes a configuration with a line for each upstream proxy, and returns the arguments
// that name it.
func (s step) configure(name, text, perUpstream string, args ...string) ([]string, error) {
	for _, upstream := range s.upstreams {
		host, port, _ := net.SplitHostPort(upstream)
		text += fmt.Sprintf(perUpstream, host, port)
	}
	file := s.sandbox.File(name + ".conf")
	return append(args, "-f", file), os.WriteFile(file, []byte(text), 0o600)
}
