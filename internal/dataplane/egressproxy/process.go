package egressproxy

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"runtime"
	"sync"

	"github.com/go-logr/logr"
	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
)

// process is one run of the proxy, from locking the state file to closing the last tunnel.
type process struct {
	opts  *options
	ready *readyPipe
	stop  <-chan os.Signal
	log   logr.Logger
}

// run blocks until the proxy has ended. The order of the start matters: no port is opened before
// the lock is held, and "ready" is reported only once the lock is held and the port is open.
func (p *process) run() error {
	if path := p.opts.stateFile; path != "" {
		state, err := holdState(path)
		if err != nil {
			return err
		}

		// The lock lasts only while the file is open, so keep the finalizer from closing the file.
		defer runtime.KeepAlive(state)
		return p.serve(func(ctx context.Context) error {
			return watchState(ctx, clock.RealClock{}, state, path, p.log)
		})
	}
	return p.serve(func(ctx context.Context) error { <-ctx.Done(); return nil })
}

// serve runs the proxy until a signal arrives, the listener fails, or watch returns an error.
func (p *process) serve(watch func(context.Context) error) error {
	server, err := p.newServer()
	if err != nil {
		return err
	}
	listener, err := p.listen()
	if err != nil {
		return err
	}

	p.log.Info("listening", "address", listener.Addr().String())
	p.ready.ready()

	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	served, watched := make(chan error, 1), make(chan error, 1)
	var running sync.WaitGroup
	running.Go(func() { served <- server.Serve(listener) })
	running.Go(func() { watched <- watch(ctx) })

	select {
	case err = <-served:
	case err = <-watched:
	case sig := <-p.stop:
		p.log.Info("stopping", "signal", sig.String())
	}
	cancel()
	p.shutDown(server)
	running.Wait()
	return err
}

func (p *process) listen() (net.Listener, error) {
	var config *tls.Config
	if path := p.opts.tlsFile; path != "" {
		pair, err := tls.LoadX509KeyPair(path, path)
		if err != nil {
			return nil, fmt.Errorf("--tls-file %q: %w", path, err)
		}

		config = &tls.Config{
			Certificates: []tls.Certificate{pair},
			MinVersion:   tls.VersionTLS12,
			NextProtos:   []string{"http/1.1"},
		}
	}

	listener, err := net.ListenTCP("tcp", p.opts.listenAddr)
	if err != nil {
		return nil, fmt.Errorf("--listen %q: %w", p.opts.listen, err)
	}
	if config == nil {
		return listener, nil
	}
	return tls.NewListener(listener, config), nil
}

func (p *process) newServer() (*forwardproxy.Server, error) {
	cfg := p.opts.limits
	cfg.Dial = forwardproxy.NewDialer(p.opts.policy, p.opts.exitAddr, cfg.DialTimeout)
	cfg.Log = p.log
	if p.opts.authFile != "" {
		creds, err := openCredentials(p.opts.authFile, clock.RealClock{}, p.log)
		if err != nil {
			return nil, err
		}
		cfg.Authorize = creds.Authorize
	}
	return forwardproxy.New(cfg)
}

// shutDown gives running requests and tunnels the grace period to finish. A second signal ends the
// period early.
func (p *process) shutDown(server *forwardproxy.Server) {
	ctx, cancel := context.WithTimeout(context.Background(), p.opts.grace)
	defer cancel()

	var waiting sync.WaitGroup
	waiting.Go(func() {
		select {
		case <-p.stop:
			cancel()
		case <-ctx.Done():
		}
	})

	err := server.Shutdown(ctx)
	if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		p.log.Info("connections were cut at the end of the grace period")
	} else if err != nil {
		p.log.Error(err, "shutdown")
	}
	cancel()
	waiting.Wait()
}
