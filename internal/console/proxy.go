package console

import (
	"context"
	"slices"
	"sync"
	"time"

	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// maxDetails is for how many proxies the feeds are kept.
const maxDetails = 64

// detailFeeds are what only the page of one proxy needs.
type detailFeeds struct {
	object  *feed[*v1alpha1.Proxy]
	events  *feed[[]event]
	history *feed[[]client.UsageStep]
}

// details holds the feeds of the proxies that were looked at.
type details struct {
	mu    sync.Mutex
	byKey map[kube.ObjectKey]*detailFeeds
}

func (c *Console) detailsOf(key kube.ObjectKey) *detailFeeds {
	c.details.mu.Lock()
	defer c.details.mu.Unlock()
	if d := c.details.byKey[key]; d != nil {
		return d
	}
	if c.details.byKey == nil || len(c.details.byKey) >= maxDetails {
		c.details.byKey = map[kube.ObjectKey]*detailFeeds{}
	}
	d := &detailFeeds{
		object: &feed[*v1alpha1.Proxy]{what: "conditions", fetch: func(ctx context.Context) (*v1alpha1.Proxy, error) { return c.getProxy(ctx, key) }},
		events: &feed[[]event]{what: "Events", fetch: func(ctx context.Context) ([]event, error) { return c.listEvents(ctx, key) }},
		history: &feed[[]client.UsageStep]{what: "traffic history", fetch: func(ctx context.Context) ([]client.UsageStep, error) {
			return collect(c.o.API.UsageHistory(ctx, key.String(), time.Hour), nil)
		}},
	}
	c.details.byKey[key] = d
	return d
}

// proxyPage returns nil if the API does not list the proxy.
func proxyPage(v *view) any {
	key := keyOf(v.r)
	v.Title = key.Name
	rows, name := proxyRows(v), key.String()
	i := slices.IndexFunc(rows, func(r *proxyRow) bool { return r.Key == name })
	if i < 0 {
		return nil
	}
	var holders []client.Holder
	for _, h := range fromAPI(v, v.c.feeds.holders) {
		if h.Namespace == key.Namespace && h.Name == key.Name {
			holders = append(holders, h)
		}
	}
	d := v.c.detailsOf(key)
	return map[string]any{
		"Proxy": rows[i], "Object": fromCluster(v, d.object), "Events": fromCluster(v, d.events),
		"Cooldowns": pageOf(v, "cooldowns", rows[i].Cooldowns, 10), "Holders": pageOf(v, "holders", holders, 10),
		// This feed is new to each proxy, so the page must not depend on it while the operator is down.
		"Timeline": newTimeline(peek(v, d.history), time.Hour, 5*time.Minute),
	}
}
