// Command target is a website for tests in a cluster. It serves HTTP on port 8080, and HTTPS with a
// self-signed certificate for its addresses on port 8443. It returns 204 for /probe, and the client's
// address and request headers as JSON for any other path.
package main

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"k8s.io/client-go/util/cert"
)

// Echo is the response to every path except /probe.
type Echo struct {
	From   string      `json:"from"`
	Header http.Header `json:"header"`
}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, os.Interrupt)
	defer stop()
	if err := serve(ctx); err != nil {
		fmt.Fprintln(os.Stderr, "target:", err)
		os.Exit(1)
	}
}

func serve(ctx context.Context) error {
	addresses, err := net.InterfaceAddrs()
	if err != nil {
		return err
	}
	var own []net.IP
	for _, a := range addresses {
		if network, ok := a.(*net.IPNet); ok {
			own = append(own, network.IP)
		}
	}

	certificate, key, err := cert.GenerateSelfSignedCertKey("target.test", own, nil)
	if err != nil {
		return err
	}
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return err
	}
	server := &http.Server{
		Handler: http.HandlerFunc(answer), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: time.Minute,
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12},
	}

	plain, err := (&net.ListenConfig{}).Listen(ctx, "tcp", ":8080")
	if err != nil {
		return err
	}
	secure, err := (&net.ListenConfig{}).Listen(ctx, "tcp", ":8443")
	if err != nil {
		return err
	}

	ended := make(chan error, 2)
	go func() { ended <- server.Serve(plain) }()
	go func() { ended <- server.ServeTLS(secure, "", "") }()
	select {
	case <-ctx.Done():
		return server.Close()
	case err := <-ended:
		return errors.Join(err, server.Close())
	}
}

func answer(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/probe" {
		w.WriteHeader(http.StatusNoContent)
		return
	}

	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(Echo{From: r.RemoteAddr, Header: r.Header}); err != nil {
		fmt.Fprintln(os.Stderr, "target:", err)
	}
}
