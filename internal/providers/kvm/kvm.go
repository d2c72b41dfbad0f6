package kvm

import (
	"context"
	"io"
	"sync"
	"time"

	"k8s.io/utils/clock"

	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/providers/kvm/session"
)

// visibility is how long after a create call has ended the call may still take effect. A daemon
// that is waiting for a domain or pool lock carries on with the call even if the caller has
// disconnected. libvirt waits at most 30 s for such a lock (QEMU_JOB_WAIT_TIME).
const visibility = 30 * time.Second

// maxDownloads limits the concurrent base image downloads across all hosts. Each download needs a 4
// MiB upload buffer, and all of them share the operator's network bandwidth.
const maxDownloads = 4

// maxSeeds limits the concurrent uploads of cloud-init seeds across all hosts, because the libvirt
// client library allocates 4 MiB for each upload. A single host receives one upload at a time.
const maxSeeds = 8

// Provider runs libvirt domains. It is safe for concurrent use, also by several operator processes.
type Provider struct {
	name   string
	config Config
	owner  provider.Owner
	window provider.Window
	hosts  map[string]*host
	seeds  chan struct{}
}

var (
	_ provider.Provider     = (*Provider)(nil)
	_ provider.Targeter     = (*Provider)(nil)
	_ provider.PlanTargeter = (*Provider)(nil)
	_ provider.Checker      = (*Provider)(nil)
	_ io.Closer             = (*Provider)(nil)
)

// New returns a KVM provider for the configuration in opts. It does not connect to any host.
func New(_ context.Context, opts provider.Options) (provider.Provider, error) {
	c, err := decode(opts.Block)
	if err != nil {
		return nil, err
	}
	return newProvider(opts, c, Seams{}), nil
}

func newProvider(opts provider.Options, c Config, s Seams) *Provider {
	w := opts.Window
	w.Visibility = visibility
	p := &Provider{
		name:   opts.Name,
		config: c,
		owner:  opts.Owner,
		window: w,
		hosts:  map[string]*host{},
		seeds:  make(chan struct{}, maxSeeds),
	}

	slots, claims := make(chan struct{}, maxDownloads), claims{}
	for _, h := range c.Hosts {
		p.hosts[h.Name] = newHost(h, s, ticking(w.Clock), slots, &claims)
	}
	return p
}

// ticking returns c if c supports tickers, and the real clock otherwise.
func ticking(c clock.PassiveClock) session.Clock {
	if t, ok := c.(session.Clock); ok {
		return t
	}
	return clock.RealClock{}
}

// Close cancels all downloads, closes all connections and waits until they have ended. The domains
// keep running.
func (p *Provider) Close() error {
	var wg sync.WaitGroup
	for _, h := range p.hosts {
		wg.Go(h.close)
	}
	wg.Wait()
	return nil
}

// Target returns the name of the instance's host, because each host can fail independently. It
// returns "" for an unknown ID.
func (p *Provider) Target(ref provider.Ref) string {
	if at, _, err := p.placeOf("", ref.ID); err == nil {
		return at.host
	}
	return ""
}

// PlanTarget returns the name of the host that Plan would choose for req, or "" if no host matches.
func (p *Provider) PlanTarget(req provider.CreateRequest) string {
	at, err := p.planned(req)
	if err != nil {
		return ""
	}
	return at.host
}

// bound returns a context that ends after the timeout for one provider call.
func (p *Provider) bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(ctx, p.window.CallTimeout)
}
