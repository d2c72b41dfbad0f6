package inventory_test

import (
	"cmp"
	"slices"
	"testing"
	"time"

	clocktesting "k8s.io/utils/clock/testing"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/rotating"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/connections/transport"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/exits/inventory"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/limits/accounting"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	epoch    = "1"
	maxAge   = 10 * time.Minute
	maxStale = time.Hour
)

var proxies = []gatewayapi.Proxy{
	{Name: "plain", ID: "plain", Available: true, Exits: []string{"192.0.2.1"}},
	{Name: "capped", ID: "capped", Available: true, Capped: true},
	{
		Name: "vendor", ID: "vendor", Available: true,
		Rotating: &rotating.Spec{
			Username: "u-{id}", IDs: rotating.Words(8, 36), MaxAgeSeconds: int64(maxAge.Seconds()),
		},
	},
}

// rig is an Inventory that has the proxies, with a record of its callbacks.
type rig struct {
	*inventory.Inventory
	t         *testing.T
	clock     *clocktesting.FakeClock
	sites     site.Holder
	transport *transport.Transport
	reportDue timing.Signal
	// cut has the IDs of leases, and forgotten the names of vendors' exits.
	cut, forgotten []string
	mayHaveExpired chan *inventory.Lease
}

func newRig(t *testing.T) *rig {
	r := &rig{
		t: t, clock: clocktesting.NewFakeClock(time.Date(2026, time.March, 1, 12, 0, 0, 0, time.UTC)),
		reportDue: timing.NewSignal(), mayHaveExpired: make(chan *inventory.Lease, 8),
	}
	r.transport = transport.New(transport.Options{ConnectTimeout: time.Minute, Clock: r.clock})
	r.Inventory = inventory.New(inventory.Options{
		Transport: r.transport, Budgets: accounting.NewBudgets(""), Sites: &r.sites,
		ReportDue: r.reportDue, Clock: r.clock,
		MaxStale:       maxStale,
		Cut:            func(l *inventory.Lease) { r.cut = append(r.cut, l.ID) },
		MayHaveExpired: func(l *inventory.Lease) { r.mayHaveExpired <- l },
		Forgotten:      func(e *inventory.VendorExit) { r.forgotten = append(r.forgotten, e.Name) },
	})

	r.snapshot(epoch)
	return r
}

func (r *rig) now() time.Time { return r.clock.Now() }

func (r *rig) snapshot(epoch string) {
	r.Apply(&gatewayapi.Update{Epoch: epoch, Proxies: proxies}, true, r.now())
}

func (r *rig) update(u gatewayapi.Update) {
	u.Epoch = epoch
	r.Apply(&u, false, r.now())
}

func (r *rig) want(what string, got []string, want ...string) {
	r.t.Helper()
	if !slices.Equal(got, want) {
		r.t.Errorf("%s: got %q, want %q", what, got, want)
	}
}

func TestCooldowns_ApplyToTheirOwnerAndTargetUntilTheyEnd(t *testing.T) {
	ban := gatewayapi.Cooldown{Owner: "plain", Target: "shop.test", Banned: true, Left: 60_000}
	set := func(cooldowns ...gatewayapi.Cooldown) func(*rig) {
		return func(r *rig) { r.update(gatewayapi.Update{Cooldowns: cooldowns}) }
	}
	for name, c := range map[string]struct {
		// then follows the ban. The question is about the proxy plain and shop.test, unless proxy
		// or host is set.
		then             func(*rig)
		proxy, host, pin string
		left             time.Duration
	}{
		"the target is covered":         {left: time.Minute},
		"its subdomains are covered":    {host: "www.shop.test", left: time.Minute},
		"another host is free":          {host: "myshop.test"},
		"another proxy is free":         {proxy: "capped"},
		"a pinned client is exempt":     {pin: "plain"},
		"it ends by itself":             {then: func(r *rig) { r.clock.Step(time.Minute) }},
		"the operator can end it":       {then: set(gatewayapi.Cooldown{Owner: "plain", Target: "shop.test"})},
		"a snapshot without it ends it": {then: func(r *rig) { r.snapshot(epoch) }},
		"the longest of two targets counts": {
			then: set(gatewayapi.Cooldown{Owner: "plain", Target: "www.shop.test", Left: 1000}),
			host: "www.shop.test", left: time.Minute,
		},
		"that of the exit address counts too": {
			then: set(gatewayapi.Cooldown{Owner: "192.0.2.1", Target: "shop.test", Left: 90_000}),
			left: 90 * time.Second,
		},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			set(ban)(r)
			if c.then != nil {
				c.then(r)
			}

			exit := inventory.Exit{Proxy: r.View.Proxy(cmp.Or(c.proxy, "plain"))}
			got := r.View.CooldownFor(&inventory.Client{Pin: c.pin}, exit, cmp.Or(c.host, "shop.test"), r.now())
			applies := c.left > 0
			if got.Active() != applies || got.Banned != applies || applies && got.Until.Sub(r.now()) != c.left {
				t.Errorf("got %+v at %v, want a ban for %v", got, r.now(), c.left)
			}
		})
	}
}
