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

// originHost is the name that probes ask for. Every proxy leads to the origin, whatever it is asked for.
const originHost = "origin.example"

// originReady is where the origin listens and whom to trust for it.
type originReady struct {
	Addr string
	CA   []byte
}

// serveOrigin is the process of the target: it answers every request with 204, over TLS.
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
		ErrorLog:          log.New(io.Discard, "", 0), // of handshakes that were under way when a prober ended
	}
	go func() { _ = s.ServeTLS(l, "", "") }()
	return harness.Obey(originReady{Addr: l.Addr().String(), CA: authority}, func(harness.Nothing) (harness.Nothing, error) { return harness.Nothing{}, nil })
}
