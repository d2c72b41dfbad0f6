package scale

import (
	"context"
	"errors"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/health"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/providertest"
)

// probeTime is how long a probe that succeeds takes.
const probeTime = 50 * time.Millisecond

// prober checks the backend instead of the network. A probe succeeds if an instance runs at exactly
// the probed address. It bypasses the cloud's faults, because instances still forward traffic while
// a cloud's API is down.
type prober struct {
	store   *fleet.Store
	backend *providertest.Backend
	direct  *providertest.Stateful
	serves  func(host string) bool // replaces the backend if it is set

	mu         sync.Mutex
	dead       map[types.NamespacedName]bool
	brokenUpTo map[types.NamespacedName]int64 // the last attempt whose instance no longer forwards
	silent     bool                           // the probed site does not respond
	probes     int
}

// Probe implements health.Prober.
func (p *prober) Probe(ctx context.Context, t health.Target) health.Result {
	select {
	case <-ctx.Done():
		return health.Result{Reason: v1alpha1.ReasonTimeout, Inconclusive: true}
	case <-time.After(probeTime):
	}

	p.mu.Lock()
	p.probes++
	dead, brokenUpTo, silent := p.dead[t.Key], p.brokenUpTo[t.Key], p.silent
	p.mu.Unlock()

	switch snapshot := p.store.Get(t.Key); {
	case dead || snapshot == nil || snapshot.Attempt <= brokenUpTo || !p.runs(ctx, snapshot, t.Endpoint):
		return health.Result{Reason: v1alpha1.ReasonDialFailed, Message: "connection refused", Latency: probeTime}
	case t.Credentials != nil && p.backend.CredentialRevision(snapshot.ProviderID) != t.Credentials.Revision:
		return health.Result{Reason: v1alpha1.ReasonProxyAuthFailed, Message: "407", Latency: probeTime}
	case silent:
		select {
		case <-ctx.Done():
			return health.Result{Reason: v1alpha1.ReasonTimeout, Inconclusive: true}
		case <-time.After(t.Probe.Timeout - probeTime):
		}
		return health.Result{Reason: v1alpha1.ReasonTimeout, Message: "no answer in time", Latency: t.Probe.Timeout}
	}
	return health.Result{OK: true, Reason: v1alpha1.ReasonProbeSucceeded, Latency: probeTime}
}

func (p *prober) runs(ctx context.Context, s *fleet.Proxy, at fleet.Endpoint) bool {
	if p.serves != nil {
		return p.serves(at.Host)
	}
	inst, err := p.direct.Get(ctx, provider.Ref{ID: s.ProviderID, UID: s.UID, Attempt: s.Attempt})
	return err == nil && inst.State == provider.StateRunning && inst.IP == at.Host && inst.Port == at.Port
}

// cut stops or restores the traffic through a Proxy, regardless of its instance's state.
func (p *prober) cut(key types.NamespacedName, dead bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.dead == nil {
		p.dead = map[types.NamespacedName]bool{}
	}
	p.dead[key] = dead
}

// breakInstance makes the Proxy's current instance stop forwarding permanently. A replacement works.
func (p *prober) breakInstance(key types.NamespacedName) {
	attempt := p.store.Get(key).Attempt
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.brokenUpTo == nil {
		p.brokenUpTo = map[types.NamespacedName]int64{}
	}
	p.brokenUpTo[key] = attempt
}

// silence stops or restores the responses of the site that serves both the probe URL and the
// control URL.
func (p *prober) silence(silent bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.silent = silent
}

// fetch requests the same site without a proxy.
func (p *prober) fetch(ctx context.Context, _ string) error {
	p.mu.Lock()
	silent := p.silent
	p.mu.Unlock()

	takes, result := probeTime, error(nil)
	if silent {
		takes, result = 10*time.Second, errors.New("timed out")
	}
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(takes):
	}
	return result
}

func (p *prober) count() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.probes
}
