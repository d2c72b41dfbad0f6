package harness

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
)

// Serve runs an HTTP/1.1 server until ctx ends. It returns the server's URL and its new CA.
func Serve(ctx context.Context, host string, handler http.Handler, plain bool) (*url.URL, []byte, error) {
	config, ca, err := ServerConfig(host)
	if err != nil {
		return nil, nil, err
	}
	if plain {
		config = nil
	}
	address, err := Listen(ctx, host, &http.Server{Handler: handler}, config)
	return address, ca, err
}

// Listen runs the server until ctx ends, with TLS unless config is nil.
func Listen(ctx context.Context, host string, server *http.Server, config *tls.Config) (*url.URL, error) {
	listener, err := net.Listen("tcp", net.JoinHostPort(host, "0"))
	if err != nil {
		return nil, err
	}

	address := &url.URL{Scheme: "http", Host: listener.Addr().String()}
	if config != nil {
		address.Scheme = "https"
		// A mock proxy could mistake a session ticket for the beginning of a response.
		config.SessionTicketsDisabled = true
		listener = tls.NewListener(listener, config)
	}

	server.ErrorLog = log.New(io.Discard, "", 0)
	context.AfterFunc(ctx, func() { _ = server.Close() })
	go server.Serve(listener) //nolint:errcheck // it ends with ctx
	return address, nil
}
