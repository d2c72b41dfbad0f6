package egressgateway

import (
	"context"
	"crypto/x509"
	"io"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/clientevent"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/losses"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/forwardproxy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/memory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/reporting/runs"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
)

// Embedded is a gateway inside another program.
type Embedded struct {
	// Args are the command-line arguments, as for egress-gateway.
	Args []string
	// Token is the value that egress-gateway reads from GATEWAY_TOKEN.
	Token string
	// Listener is already open at the address of --listen. Run closes it, unless Args are invalid.
	Listener net.Listener
	// SiteRoots take the place of --site-ca-file for a program that stores no files. They can be nil.
	SiteRoots *x509.CertPool
	// Via is the proxy through which the other proxies are reached, as in gateway.Options. It is
	// not a command-line argument, because a gateway in a cluster must not have it.
	Via *upstream.Via
	// Log gets lines of JSON. It can be nil.
	Log   io.Writer
	Hooks Hooks
}

// Hooks connect an embedded gateway to its only client. Each field can be nil.
type Hooks struct {
	// OnEvent is called for each event of a client, as in forwardproxy.Config.
	OnEvent func(clientevent.Event)
	// ClientStopping reports whether the gateway's only client has been told to stop.
	ClientStopping func() bool
	// Run, unless it is nil, tracks the invocation of the command epx run to which every request
	// belongs.
	Run *RunTracker
	// Applied is called with each update from the operator once it is in effect, as in
	// gateway.Options.
	Applied func(*gatewayapi.Update)
	// ReportRequests asks for a report to the operator at once, as in gateway.Options.
	ReportRequests <-chan chan struct{}
	// OwnPort is a second listener, at which the client needs no password.
	OwnPort forwardproxy.VouchingListener
}

// RunTracker tracks the requests of the epx run that an embedded gateway serves.
type RunTracker = runs.Run

// NewRunTracker returns a RunTracker that records the outcomes of its requests in ledger.
func NewRunTracker(ledger *losses.Ledger) *RunTracker { return runs.New(ledger) }

// Run runs the gateway until ctx ends, and returns after the gateway has sent its last report to
// the operator.
func (e Embedded) Run(ctx context.Context) error {
	o, err := parse(e.Args, io.Discard)
	if err != nil {
		return err
	}

	o.gateway.Memory = memory.LimitsOf(memory.ReadProcess())
	o.gateway.SiteRoots = e.SiteRoots
	o.gateway.Via = e.Via
	o.gateway.ClientStopping = e.Hooks.ClientStopping
	o.gateway.Run = e.Hooks.Run
	o.gateway.Applied = e.Hooks.Applied
	o.gateway.ReportRequests = e.Hooks.ReportRequests
	o.server.OnEvent = e.Hooks.OnEvent
	if err := o.complete(e.Token); err != nil {
		return err
	}

	stop := make(chan os.Signal, 1)
	defer context.AfterFunc(ctx, func() { stop <- syscall.SIGTERM })()

	p := &process{o: o, listener: e.Listener, ownPort: e.Hooks.OwnPort}
	if e.Log != nil {
		p.log = o.logger(e.Log, time.RFC3339)
	}
	return p.run(stop)
}
