package engine

import (
	"cmp"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/usage"
)

// banCounter logs the cooldowns that the ledger starts, and passes the bans among them on to the
// usage statistics and the pools.
type banCounter struct {
	usage    *usage.Store
	archive  *usage.Archive
	activity *usage.Activity
	fleet    *fleet.Store
	wakePool func(types.NamespacedName)
	log      logr.Logger
}

// observe logs a cooldown. If the cooldown is a ban, observe also counts it and notifies the
// proxy's pool. Who put which proxy into cooldown is logged because a metric would need a series
// for each proxy and target.
func (b *banCounter) observe(cd lease.Cooldown) {
	b.log.V(1).Info("a proxy rests", "namespace", cd.Proxy.Namespace, "proxy", cd.Proxy.Name,
		"principal", cd.Principal, "result", string(cd.Result), "target", cd.Target, "until", cd.Until)
	if cd.Result != lease.ResultBanned {
		return
	}

	b.usage.Add(cd.Principal, cd.Proxy.String(), cmp.Or(cd.Target, gatewayapi.Other), usage.Totals{Bans: 1})
	p := b.fleet.Get(cd.Proxy)
	ban := usage.Figures{Bans: 1}
	b.archive.Add(cd.Principal, cd.Target, usage.GroupOf(p), ban)
	b.activity.Add(&usage.Traffic{
		Principal: cd.Principal, Host: cd.Target, Proxy: cd.Proxy.String(),
		Group: usage.GroupOf(p), Through: p, Figures: ban,
	})

	if p != nil && p.Attributes[v1alpha1.AttributePool] != "" {
		b.wakePool(types.NamespacedName{Namespace: cd.Proxy.Namespace, Name: p.Attributes[v1alpha1.AttributePool]})
	}
}
