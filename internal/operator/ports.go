package operator

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/go-logr/logr"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/egress-proxies/egress-proxies-operator/internal/platform/connlimit"
)

// These constants limit the resources that unauthenticated clients can use on the metrics and probe
// ports. controller-runtime's own servers accept any number of connections, and let each hold 1 MiB
// of header for 32 s. Four dozen such connections can exhaust the operator's memory in that time.
const (
	portConnections = 128
	portHeaderBytes = 16 << 10
	portHeaderTime  = 5 * time.Second
	portReadTime    = 10 * time.Second
	// portWriteTime is the write timeout of the metrics and probe servers. It allows up to 10 s for
	// the TokenReview and the SubjectAccessReview, and time to send a large fleet's metrics over a
	// slow link.
	portWriteTime = 45 * time.Second
	// portIdleTime is how long the metrics and probe servers keep an idle connection open. It is
	// longer than the interval between two scrapes.
	portIdleTime = 2 * time.Minute
	// portStopTime bounds the graceful shutdown of the metrics and probe servers. It is longer than
	// a client may take to send its header.
	portStopTime = 10 * time.Second
)

// servePort listens on address and has mgr serve handler there on every replica. The server starts
// before all other runnables and stops after them. name is the flag that sets the address. secure
// is nil for plain HTTP.
func servePort(
	ctx context.Context, mgr manager.Manager, name, address string, secure *tls.Config, handler http.Handler,
) error {
	s, err := listenOn(ctx, mgr.GetLogger(), name, address, secure, handler)
	if err != nil {
		return err
	}
	if err := mgr.Add(s); err != nil {
		return errors.Join(err, s.Listener.Close())
	}
	return nil
}

// listenOn listens on address and returns a server that has not started yet. name is the flag that
// sets the address.
func listenOn(
	ctx context.Context, logger logr.Logger, name, address string, secure *tls.Config, handler http.Handler,
) (*manager.Server, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("--%s=%s: %w", name, address, err)
	}

	who := logger.WithName("http").WithValues("flag", name)
	limited := connlimit.New(l, connlimit.Options{Most: portConnections, TLS: secure,
		HandshakeFailed: func(client net.Addr, reason string, err error) {
			who.V(1).Info("TLS handshake failed", "client", client.String(), "reason", reason, "error", err.Error())
		}})
	server := &http.Server{
		Handler: handler, MaxHeaderBytes: portHeaderBytes,
		ReadHeaderTimeout: portHeaderTime, ReadTimeout: portReadTime,
		WriteTimeout: portWriteTime, IdleTimeout: portIdleTime,
		ConnState: limited.State, ConnContext: limited.Context, ErrorLog: log.New(connectionLog{who}, "", 0),
	}
	return &manager.Server{Name: name, Server: server, Listener: limited, ShutdownTimeout: new(portStopTime)}, nil
}

// connectionLog passes net/http's messages about individual connections to the debug log.
type connectionLog struct{ log logr.Logger }

func (w connectionLog) Write(line []byte) (int, error) {
	w.log.V(1).Info("HTTP server", "message", strings.TrimSpace(string(line)))
	return len(line), nil
}
