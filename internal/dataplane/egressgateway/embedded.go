package egressgateway

import (
	"context"
	"crypto/x509"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"github.com/go-logr/logr"
)

// embeddedDrain is how long open connections may continue when an embedded gateway stops.
const embeddedDrain = 2 * time.Second

// Embedded is a gateway inside another program. Its other settings are the defaults of egress-gateway.
type Embedded struct {
	// Listener accepts the clients. Run closes it.
	Listener net.Listener
	// API and Token are as --api and GATEWAY_TOKEN.
	API, Token string
	// Destinations and SiteRoots are as --allow-destinations and --site-ca-file. Both can be nil.
	Destinations []netip.Prefix
	SiteRoots    *x509.CertPool
	// These are as the flags of the same names, and can be empty.
	TLSListen, CertFile, KeyFile, MetricsListen string
	Log                                         logr.Logger
}

// Run serves until ctx ends, and returns after the gateway has sent its last report.
func (e Embedded) Run(ctx context.Context) error {
	o := &options{}
	o.flags() // it sets the defaults
	o.listen = e.Listener.Addr().String()
	o.tlsListen = e.TLSListen
	o.certFile = e.CertFile
	o.keyFile = e.KeyFile
	o.metricsListen = e.MetricsListen
	o.drain = embeddedDrain
	o.gateway.API = e.API
	o.gateway.Token = e.Token
	o.gateway.Destinations.Allow = e.Destinations
	o.gateway.SiteRoots = e.SiteRoots
	stop := make(chan os.Signal, 1)
	defer context.AfterFunc(ctx, func() { stop <- syscall.SIGTERM })()
	p := &process{o: o, log: e.Log, listener: e.Listener}
	return p.run(stop)
}
