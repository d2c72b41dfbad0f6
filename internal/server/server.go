package server

import (
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/egress-proxies/egress-proxies-operator/internal/server/listener"
)

// Server serves the API.
type Server struct {
	o       Options
	auth    authenticator
	handler http.Handler
	lists   *readers
	reports *usageReports
	// summaries bounds the requests for the activity.
	summaries *readers
	recent    *recentQueries
	running   runningRequests
	receipts  usageReceipts
	pauses    pauseTable
	findings  findingTable
	// watchers counts the gateways that are connected.
	watchers atomic.Int32
}

// New returns a server that does not listen yet. It errors when an option is missing or out of bounds, and when
// authentication is required without a token.
func New(o Options) (*Server, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	s := &Server{o: o, auth: newAuthenticator(o.Token, o.Tokens), lists: newReaders(maxLists), reports: newUsageReports(), summaries: newReaders(maxSummaries)}
	s.recent = newRecentQueries()
	s.handler = s.recovered(s.withGateways(s.measured(s.traced(s.logged(s.bounded(s.authenticated(s.divided(s.routes()))))))))
	return s, nil
}

// ServeHTTP implements http.Handler.
func (s *Server) ServeHTTP(w http.ResponseWriter, r *http.Request) { s.handler.ServeHTTP(w, r) }

// Listener returns a listener that serves the API on address once it is started. secure is nil for plain HTTP. The API can
// have several listeners, and Options.Limits applies to each of them.
func (s *Server) Listener(address string, secure *tls.Config) *listener.Listener {
	return listener.New(s, listener.Options{
		Address: address, TLS: secure, Limits: s.o.Limits, Log: s.o.Log,
		OnListen: s.warnIfOpen, OnHandshakeFailure: s.o.Metrics.HandshakeFailed,
	})
}

func (s *Server) warnIfOpen(address net.Addr) {
	if !s.auth.required() {
		s.o.Log.Info("WARNING: the discovery API is open: no token is set, so anyone who can reach it can lease proxies. "+
			"Leases omit proxy credentials. Set DISCOVERY_TOKEN or --token-file to change both.", "address", address.String())
	}
}
