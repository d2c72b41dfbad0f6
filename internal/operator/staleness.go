package operator

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server"
	"github.com/egress-proxies/egress-proxies-operator/internal/operator/freshness"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

const (
	kindProxy  = "Proxy"
	kindSecret = "Secret"
)

// caches are the operator's informers. Its methods say which work depends on which kind of object,
// and none blocks.
type caches struct{ freshness.Tracker }

// ProxiesAreStale implements election.Caches.
func (c *caches) ProxiesAreStale() bool { return c.IsStale(kindProxy) }

// fleetIsStale reports whether the leader must leave all instances alone.
func (c *caches) fleetIsStale() bool { return c.IsStale(kindProxy, v1alpha1.KindProxyPool) }

// secretsAreStale reports whether the leader must not apply Secrets to existing instances.
func (c *caches) secretsAreStale() bool { return c.IsStale(kindSecret) }

// effect says what does not happen while a kind cannot be read.
func (c *caches) effect(kind string) string {
	switch {
	case kind == kindSecret:
		return "changed credentials are not delivered, and no instance that uses a Secret is replaced for a change"
	case c.IsStale(kind) && (kind == kindProxy || kind == v1alpha1.KindProxyPool):
		return "no instance is created, replaced or deleted"
	}
	return "changes to them have no effect"
}

// unreadable describes the kinds that cannot be read, for the API.
func (c *caches) unreadable() []server.UnreadableKind {
	var kinds []server.UnreadableKind
	for _, p := range c.Problems() {
		kinds = append(kinds, server.UnreadableKind{Kind: p.Kind, Since: p.Since, Effect: c.effect(p.Kind), Error: message.Clean(p.Cause.Error())})
	}
	return kinds
}

// unreadableSince says for each kind since when it cannot be read, or has the zero time.
func (c *caches) unreadableSince() map[string]time.Time {
	since := map[string]time.Time{kindProxy: {}, kindSecret: {}, v1alpha1.KindProxyPool: {}, v1alpha1.KindSite: {}, v1alpha1.KindBudget: {}}
	for _, p := range c.Problems() {
		since[p.Kind] = p.Since
	}
	return since
}
