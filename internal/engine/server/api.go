package server

import (
	"crypto/tls"
	"net"
	"net/http"
	"strings"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/listener"
)

// API is the public API and the gateways' protocol as one http.Handler. A caller that serves it
// without API.Listener must bound connections itself, and end the watches of gateways by canceling
// the contexts of their requests.
type API struct {
	o        *Options
	auth     *authenticator
	public   *publicAPI
	gateways *gatewayProtocol
}

// New returns an error if an option is missing or out of bounds, or if authentication is required
// without a token.
func New(o Options) (*API, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	auth := newAuthenticator(o.Token, o.Tokens)
	gateways := newGatewayProtocol(&o, auth)
	public := newPublicAPI(&o, auth, gateways)
	return &API{o: &o, auth: auth, public: public, gateways: gateways}, nil
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	x := &exchange{ResponseWriter: w, log: a.o.Log}
	defer recoverPanic(x, a.o.Log)

	if a.o.isCutOff() {
		// This leader cannot reach the Kubernetes API server, so another replica may lead by now.
		// The connection is closed, because only a new connection through the Service would reach
		// that replica.
		w.Header().Set("Connection", "close")
	}

	if strings.HasPrefix(r.URL.Path, gatewayapi.Prefix) {
		a.gateways.serve(x, r)
		return
	}
	a.public.serve(x, r)
}

// Listener returns a listener that serves the API on address once it is started. secure is nil for
// plain HTTP. The API can have several listeners, and Options.Limits applies to each of them.
func (a *API) Listener(address string, secure *tls.Config) *listener.Listener {
	return listener.New(a, listener.Options{
		Address: address, TLS: secure, Limits: a.o.Limits, Log: a.o.Log,
		OnListen: a.warnIfOpen, OnHandshakeFailure: a.o.Metrics.HandshakeFailed,
	})
}

func (a *API) warnIfOpen(address net.Addr) {
	if !a.auth.required() {
		a.o.Log.Info("WARNING: the discovery API is open: no token is set, so anyone who can reach it can lease proxies. "+
			"Leases omit proxy credentials. Set DISCOVERY_TOKEN or --token-file to change both.",
			"address", address.String())
	}
}
