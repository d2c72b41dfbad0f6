// Package egressgateway runs the gateway as a process: its flags, listeners, metrics and shutdown.
package egressgateway

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"os/signal"
	"runtime"
	"runtime/debug"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/memory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/failure"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/certfile"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/version"
)

// Run is the egress-gateway command. It blocks until a signal ends it and returns the exit code: 2
// for bad flags, 1 for a failure.
func Run(args []string, stdout, stderr io.Writer) int {
	o, err := parse(args, stdout)
	switch {
	case errors.Is(err, flag.ErrHelp):
		return 0
	case err == nil && o.version:
		fmt.Fprintln(stdout, version.Line("egress-gateway"))
		return 0
	case err == nil:
		err = o.complete(os.Getenv("GATEWAY_TOKEN"))
	}

	if err != nil {
		fmt.Fprintln(stderr, "egress-gateway:", err)
		return 2
	}

	limits := memory.ReadProcess()
	o.gateway.Memory = memory.LimitsOf(limits)
	tuneRuntime()
	limitGarbage(limits.Lowest())
	signal.Ignore(syscall.SIGHUP, syscall.SIGPIPE)
	stop := make(chan os.Signal, 2)
	signal.Notify(stop, syscall.SIGTERM, syscall.SIGINT)

	p := &process{o: o, log: o.logger(stderr, "")}
	if err := p.run(stop); err != nil {
		fmt.Fprintln(stderr, "egress-gateway:", err)
		return 1
	}
	return 0
}

// tuneRuntime lowers the default of GOMAXPROCS, which makes a connection cheapest. The work per
// connection is so short that waking another thread for it costs about as much as the work itself,
// so the gateway scales better by replicas than by threads.
func tuneRuntime() {
	if os.Getenv("GOMAXPROCS") == "" {
		runtime.GOMAXPROCS(max(1, runtime.GOMAXPROCS(0)/4))
	}
}

// limitGarbage sets Go's memory limit to nine tenths of limit. The last tenth is for the program's
// code and its sockets, which Go's collector does not count. GOMEMLIMIT is reduced in the same way,
// because the manifests set it to the container's whole limit.
func limitGarbage(limit int) {
	if limit > 0 {
		debug.SetMemoryLimit(int64(limit / 10 * 9))
	}
}

type process struct {
	o   *options
	log logr.Logger
	// listener, unless it is nil, is open at the address of --listen already.
	listener net.Listener
	// ownPort is as in Hooks.
	ownPort  net.Listener
	gateway  *gateway.Gateway
	server   *forwardproxy.Server
	stopping atomic.Bool
	running  sync.WaitGroup
	// failed receives the errors of the listeners, and has room for one from each.
	failed chan error
}

func (p *process) run(stop <-chan os.Signal) (err error) {
	p.o.gateway.Log = p.log
	p.o.gateway.MaxConnections = p.o.server.MaxConnections
	p.o.gateway.Place = place(p.o.listen)
	p.gateway, p.failed = gateway.New(p.o.gateway), make(chan error, 4)
	m := newMetrics(p.gateway, func() int { return p.server.Connections() })

	config := p.o.server
	config.Backend, config.Name, config.CodeAsReason, config.SOCKS5 = p.gateway, "egress-gateway", true, true
	config.Overloaded, config.Observe, config.Log = failure.Overloaded, m.observe, p.log
	config.DisplaceIdle = p.gateway.Shared
	// A half-closed tunnel would otherwise keep a connection slot and hold up a drain.
	config.HalfClosedTimeout = 2 * time.Second
	if p.server, err = forwardproxy.New(config); err != nil {
		return err
	}

	status := m.server(p.checkReady)
	ctx, cancel := context.WithCancel(context.Background())
	err = errors.Join(p.serveClients(ctx), p.serveTLS(ctx),
		p.serve(ctx, "metrics-listen", p.o.metricsListen, status.Serve))
	if err == nil {
		p.running.Go(func() { p.gateway.Run(ctx) })
		select {
		case err = <-p.failed:
		case sig := <-stop:
			p.log.Info("draining", "signal", sig.String(), "connections", p.server.Connections())
		}
	}

	p.drain(stop)
	cancel()
	_ = status.Close()
	p.running.Wait()
	return err
}

// checkReady returns why the gateway should get no new clients, or nil.
func (p *process) checkReady() error {
	switch {
	case p.stopping.Load():
		return errors.New("the gateway is stopping")
	case !p.gateway.Ready():
		return errors.New(cmp.Or(p.gateway.Mismatch(), "the gateway has no current information from the operator"))
	}
	return nil
}

func (p *process) serveClients(ctx context.Context) error {
	if p.listener == nil {
		return p.serve(ctx, "listen", p.o.listen, p.server.Serve)
	}
	p.running.Go(func() { p.failed <- p.server.Serve(p.listener) })
	if p.ownPort != nil {
		p.running.Go(func() { p.failed <- p.server.Serve(p.ownPort) })
	}
	return nil
}

// serve listens on address, unless that is empty, and serves it in the background.
func (p *process) serve(ctx context.Context, flagName, address string, serve func(net.Listener) error) error {
	if address == "" {
		return nil
	}

	// The idle timeout finds dead peers. Keep-alive probes would cost four system calls per connection.
	config := net.ListenConfig{KeepAlive: -1}
	config.SetMultipathTCP(false)
	l, err := config.Listen(ctx, "tcp", address)
	if err != nil {
		return fmt.Errorf("--%s: %w", flagName, err)
	}

	p.log.Info("listening", "flag", flagName, "address", l.Addr().String())
	p.running.Go(func() { p.failed <- serve(l) })
	return nil
}

func (p *process) serveTLS(ctx context.Context) error {
	if p.o.certFile == "" {
		return nil
	}

	certificate, err := certfile.Load(p.o.certFile, p.o.keyFile, clock.RealClock{}, p.log)
	if err != nil {
		return fmt.Errorf("--tls-cert-file: %w", err)
	}

	p.running.Go(func() {
		if err := certificate.Start(ctx); err != nil {
			p.log.Error(err, "the certificate is no longer reloaded")
		}
	})

	config := &tls.Config{
		GetCertificate: certificate.GetCertificate,
		MinVersion:     tls.VersionTLS12,
		NextProtos:     []string{"http/1.1"},
	}
	return p.serve(ctx, "tls-listen", p.o.tlsListen, func(l net.Listener) error {
		return p.server.Serve(tls.NewListener(l, config))
	})
}

// place identifies the host and address at which a gateway listens, so that the operator can tell
// that an earlier gateway at the same place has died. It returns "" if the place is unknown.
func place(listen string) string {
	host, err := os.Hostname()
	if err != nil || listen == "" || strings.HasSuffix(listen, ":0") {
		return ""
	}
	// The boot ID distinguishes machines that have the same host name.
	boot, _ := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return host + " " + listen + " " + strings.TrimSpace(string(boot))
}
