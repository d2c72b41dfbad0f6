package operator

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator/freshness"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

const (
	kindProxy  = "Proxy"
	kindSecret = "Secret"
)

// caches tracks whether the operator's informers are up to date. Its methods say which work depends
// on which kind of object. None of them blocks.
type caches struct{ freshness.Tracker }

// ProxiesAreStale implements election.Caches.
func (c *caches) ProxiesAreStale() bool { return c.IsStale(kindProxy) }

// fleetIsStale reports whether the cached Proxies or ProxyPools are stale, in which case the leader
// must not change any instance.
func (c *caches) fleetIsStale() bool { return c.IsStale(kindProxy, v1alpha1.KindProxyPool) }

// secretsAreStale reports whether the cached Secrets may be out of date, in which case the leader
// must not apply them to existing instances.
func (c *caches) secretsAreStale() bool { return c.IsStale(kindSecret) }

// effect describes which work the operator suspends while it cannot read the objects of a kind.
func (c *caches) effect(kind string) string {
	switch {
	case kind == kindSecret:
		return "changed credentials are not delivered, and no instance that uses a Secret is replaced for a change"
	case c.IsStale(kind) && (kind == kindProxy || kind == v1alpha1.KindProxyPool):
		return "no instance is created, replaced or deleted"
	}
	return "changes to them have no effect"
}

// unreadable describes the kinds of objects that the operator cannot read, in the format of the
// HTTP API.
func (c *caches) unreadable() []client.UnreadableKind {
	var kinds []client.UnreadableKind
	for _, p := range c.Problems() {
		kinds = append(kinds, client.UnreadableKind{
			Kind:   p.Kind,
			Since:  p.Since,
			Effect: c.effect(p.Kind),
			Error:  message.Clean(p.Cause.Error()),
		})
	}
	return kinds
}

// unreadableSince returns, for each kind of object, the time since which the operator cannot read
// it. A readable kind has the zero time.
func (c *caches) unreadableSince() map[string]time.Time {
	since := map[string]time.Time{
		kindProxy:              {},
		kindSecret:             {},
		v1alpha1.KindProxyPool: {},
		v1alpha1.KindSite:      {},
		v1alpha1.KindBudget:    {},
	}
	for _, p := range c.Problems() {
		since[p.Kind] = p.Since
	}
	return since
}
