package console

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"k8s.io/utils/ptr"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/pkg/client"
)

// proxyFeeds are what only the page of one proxy needs.
type proxyFeeds struct {
	object  *feed[*v1alpha1.Proxy]
	events  *feed[[]event]
	history *feed[[]client.UsageStep]
	// group is the proxy's client.Proxy.Group when its page last showed it, or nil.
	group atomic.Pointer[string]
}

func (c *Console) newProxyFeeds(key kube.ObjectKey) *proxyFeeds {
	return &proxyFeeds{
		object: &feed[*v1alpha1.Proxy]{
			what:  "conditions",
			fetch: func(ctx context.Context) (*v1alpha1.Proxy, error) { return c.getProxy(ctx, key) },
		},
		events: &feed[[]event]{
			what:  "Events",
			fetch: func(ctx context.Context) ([]event, error) { return c.listEvents(ctx, key) },
		},
		history: &feed[[]client.UsageStep]{what: "traffic history",
			fetch: func(ctx context.Context) ([]client.UsageStep, error) {
				return collect(c.o.API.UsageHistory(ctx, key.String(), time.Hour), nil)
			}},
	}
}

// proxyPage returns nil if the API does not list the proxy.
func proxyPage(v *view) any {
	key := keyOf(v.r)
	v.Title = key.Name
	rows, name := proxyRows(v), key.String()
	i := slices.IndexFunc(rows, func(r *proxyRow) bool { return r.Key == name })
	d := v.c.proxyFeeds.get(key, v.c.newProxyFeeds)
	if i < 0 {
		if pool, wasMember := strings.CutPrefix(ptr.Deref(d.group.Load(), ""), "pool/"); wasMember {
			v.FormerPool = pool
		}
		return nil
	}
	d.group.Store(new(rows[i].Group))

	var holders []client.Holder
	for _, h := range fromAPI(v, v.c.feeds.holders) {
		if h.Namespace == key.Namespace && h.Name == key.Name {
			holders = append(holders, h)
		}
	}

	return map[string]any{
		"Proxy": rows[i], "Object": fromCluster(v, d.object), "Events": fromCluster(v, d.events),
		"Cooldowns": pageOf(v, "cooldowns", rows[i].Cooldowns, 10), "Holders": pageOf(v, "holders", holders, 10),
		"HeldBack": pageOf(v, "held", rows[i].HeldBack, 10),
		// This feed is new to each proxy, so the page must not depend on it while the operator is down.
		"Timeline": newTimeline(peek(v, d.history), time.Hour, 5*time.Minute),
	}
}
