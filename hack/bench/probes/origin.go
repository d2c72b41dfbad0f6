package main

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/hack/bench/harness"
)

// originHost is the name that probes request. Every proxy connects to the origin, whatever the
// requested host is.
const originHost = "origin.example"

// originReady has the origin's address and the CA of its certificate.
type originReady struct {
	Addr string
	CA   []byte
}

// serveOrigin runs the origin's process, which responds to every request with 204, over TLS.
func serveOrigin(ctx context.Context) error {
	cert, authority, err := harness.Issue(originHost)
	if err != nil {
		return err
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}

	s := &http.Server{
		Handler:           http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }),
		TLSConfig:         &tls.Config{Certificates: []tls.Certificate{cert}, MinVersion: tls.VersionTLS13},
		ReadHeaderTimeout: time.Minute,
		// The server would log the handshakes that were in progress when a prober ended.
		ErrorLog: log.New(io.Discard, "", 0),
	}
	go func() { _ = s.ServeTLS(l, "", "") }()
	return harness.Obey(originReady{Addr: l.Addr().String(), CA: authority}, func(harness.Nothing) (harness.Nothing, error) { return harness.Nothing{}, nil })
}
