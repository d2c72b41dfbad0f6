package through

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
)

// UnencryptedPath is the path in the URL of a local port whose API is reached over plain HTTP. It
// keeps a command of epx from trusting a CA only because the port is on loopback.
const UnencryptedPath = "/unencrypted"

// OpenAPIPort opens a loopback port that passes requests on to an API until ctx ends, and returns
// the URL that stands for api. dial connects with TLS if api asks for that. The port adds no
// credentials, so it gives other users nothing.
func OpenAPIPort(ctx context.Context, api *url.URL, dial DialFunc) (string, error) {
	l, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return "", err
	}

	path := ""
	if api.Scheme != "https" {
		path = UnencryptedPath
	}
	toAPI := func(ctx context.Context, _, _ string) (net.Conn, error) { return dial(ctx) }
	const mostIdle = 64
	server := &http.Server{ReadHeaderTimeout: headTimeout, Handler: http.StripPrefix(path, &httputil.ReverseProxy{
		Rewrite:   func(r *httputil.ProxyRequest) { r.SetURL(api) },
		Transport: &http.Transport{DialContext: toAPI, DialTLSContext: toAPI, MaxIdleConnsPerHost: mostIdle},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			w.WriteHeader(http.StatusServiceUnavailable) // Clients retry this status, as they do a failed connection.
			fmt.Fprintln(w, "epx run cannot reach the API:", err)
		},
	})}

	context.AfterFunc(ctx, func() { _ = server.Close() })
	go server.Serve(l) //nolint:errcheck // a client then gets the error of its connection
	return "http://" + l.Addr().String() + path, nil
}
