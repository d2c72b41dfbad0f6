package operator

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"

	"github.com/go-logr/logr"
)

const probesFlag = "health-probe-bind-address"

// probes returns the handler for the kubelet. notReady returns why the operator is not ready, or nil.
func probes(notReady func() error) http.Handler {
	mux := http.NewServeMux()
	ok := func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "ok") }
	mux.HandleFunc("GET /healthz", ok)
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if err := notReady(); err != nil {
			http.Error(w, err.Error(), http.StatusServiceUnavailable)
			return
		}
		ok(w, r)
	})
	return mux
}

// serveProbes serves the kubelet's liveness and readiness probes. A replica is ready once it could
// lead, because a rollout must not replace a leader with a replica that cannot read the fleet. A
// replica stays ready while it is cut off from the API server.
func (a *app) serveProbes(ctx context.Context, synced <-chan struct{}) error {
	if a.o.probesAddress == "0" {
		return nil
	}

	return servePort(ctx, a.mgr, probesFlag, a.o.probesAddress, nil, probes(func() error {
		var unread string
		switch {
		case !isClosed(synced):
			unread = "the Proxies and their Secrets"
		case a.core.Sites.Index() == nil:
			unread = "the Sites"
		case a.core.Budgets.Budgets() == nil:
			unread = "the Budgets"
		default:
			return nil
		}
		return errors.New(unread + " have not been read yet; if this lasts, the log says why")
	}))
}

// serveProbesWhileWaiting serves the kubelet's probes until the manager can start. Calling stop
// frees the port.
func serveProbesWhileWaiting(ctx context.Context, log logr.Logger, address string) (stop func(), _ error) {
	if address == "0" {
		return func() {}, nil
	}

	s, err := listenOn(ctx, log, probesFlag, address, nil,
		probes(func() error { return errors.New("waiting for the API server") }))
	if err != nil {
		return nil, err
	}

	var serving sync.WaitGroup
	serving.Go(func() { _ = s.Server.Serve(s.Listener) }) // Serve returns only when the server is closed.
	return func() {
		_ = s.Server.Close()
		serving.Wait()
	}, nil
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
