package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// program is a running proxy.
type program struct {
	name, address string
	cmd           *exec.Cmd
}

// start runs the command that build returns for a free address, and waits until it listens there. The result can always be stopped.
func start(ctx context.Context, name string, build func(address string) (*exec.Cmd, error)) (*program, error) {
	p := &program{name: name}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return p, err
	}
	p.address = l.Addr().String()
	_ = l.Close()
	if p.cmd, err = build(p.address); err != nil {
		return p, err
	}
	p.cmd.Env = []string{"GATEWAY_TOKEN=" + gatewayToken} // and no GOGC or GOMAXPROCS
	if err := p.cmd.Start(); err != nil {
		return p, fmt.Errorf("%w; hack/install bench installs Squid and HAProxy", err)
	}
	return p, await(ctx, name, func() error {
		c, err := net.Dial("tcp", p.address)
		if err == nil {
			_ = c.Close()
		}
		return err
	})
}

func await(ctx context.Context, what string, try func() error) error {
	ctx, cancel := context.WithTimeout(ctx, 30*time.Second)
	defer cancel()
	for {
		err := try()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("%s did not start: %w", what, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}

func (p *program) stop() {
	if p.cmd != nil && p.cmd.Process != nil {
		_ = p.cmd.Process.Kill()
		_ = p.cmd.Wait()
	}
}

func stopAll(programs []*program) {
	for _, p := range programs {
		p.stop()
	}
}

// cpu returns the time that all threads have run, in user and kernel mode.
func (p *program) cpu() (total time.Duration) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", p.cmd.Process.Pid))
	for _, file := range files {
		data, _ := os.ReadFile(file)
		var nanos int64
		_, _ = fmt.Sscan(string(data), &nanos)
		total += time.Duration(nanos)
	}
	return total
}

func (p *program) residentKiB() (kib float64) {
	data, _ := os.ReadFile(fmt.Sprintf("/proc/%d/smaps_rollup", p.cmd.Process.Pid))
	_, rest, _ := strings.Cut(string(data), "\nRss:")
	_, _ = fmt.Sscan(rest, &kib)
	return kib
}

// client sends the same credentials to every program. Only the gateway checks them.
func (p *program) client(w *world) client {
	return client{proxy: p.address, site: w.site, authorization: authorization("default", w.password)}
}

// startAll returns the gateway, Squid and HAProxy, in that order.
func (w *world) startAll(ctx context.Context) ([]*program, error) {
	gateway, err := w.startGateway(ctx)
	squid, squidErr := w.startConfigured(ctx, "squid", squidConfig, "cache_peer %[1]s parent %[2]s 0 no-query no-digest no-netdb-exchange round-robin name=p%[2]s\n",
		"-N", "-n", fmt.Sprint("bench", os.Getpid()))
	haproxy, haproxyErr := w.startConfigured(ctx, "haproxy", haproxyConfig, "  server p%[2]s %[1]s:%[2]s\n", "-db")
	return []*program{gateway, squid, haproxy}, errors.Join(err, squidErr, haproxyErr)
}

func (w *world) startGateway(ctx context.Context) (*program, error) {
	p, err := start(ctx, "gateway", func(address string) (*exec.Cmd, error) {
		return exec.Command(filepath.Join(w.dir, "egress-gateway"), "--listen", address, "--api", w.api, "--allow-destinations=127.0.0.1/32"), nil
	})
	if err != nil {
		return p, err
	}
	return p, await(ctx, "the gateway", p.client(w).fetchOnce)
}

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

func (w *world) startConfigured(ctx context.Context, name, config, perUpstream string, args ...string) (*program, error) {
	p, err := start(ctx, name, func(address string) (*exec.Cmd, error) {
		text, file := fmt.Sprintf(config, address), filepath.Join(w.dir, name+".conf")
		for _, upstream := range w.upstreams {
			host, port, _ := net.SplitHostPort(upstream)
			text += fmt.Sprintf(perUpstream, host, port)
		}
		return exec.Command(name, append(args, "-f", file)...), os.WriteFile(file, []byte(text), 0o600)
	})
	if err != nil {
		return p, err
	}
	return p, await(ctx, name, p.client(w).fetchOnce)
}
