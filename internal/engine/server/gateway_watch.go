package server

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"io"
	"net/http"
	"reflect"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/budget"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/lease"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/server/listener"
)

const (
	// writeTime is how long a gateway may take to receive one part of an update. A whole snapshot
	// can take longer.
	writeTime = 10 * time.Second
	// cutOffWatch is how long a gateway's watch stream lasts while the leader cannot reach the
	// Kubernetes API server. The gateway then reconnects through the Service, and so finds a new leader.
	cutOffWatch = 15 * time.Second
)

// watch streams the fleet to a gateway until either side stops or this replica no longer leads.
func (g *gatewayProtocol) watch(x *exchange, r *http.Request, gateway string) {
	if g.o.Budgets.Budgets() == nil { // the gateway would use proxies without counting against Budgets
		x.fail(notLeader())
		return
	}

	feed := g.o.Ledger.Follow(gateway)
	defer feed.Close()

	g.watchers.Add(1)
	defer g.watchers.Add(-1)

	queries := g.recent.subscribe(gateway)
	defer g.recent.unsubscribe(gateway, queries)

	control := http.NewResponseController(x)
	encoder := jsontext.NewEncoder(timedWriter{x, control})
	_ = control.SetReadDeadline(time.Time{}) // a read deadline would end the stream
	x.isJSON()
	heartbeat := time.NewTicker(gatewayapi.Heartbeat)
	defer heartbeat.Stop()

	var sent *gatewayapi.Settings
	var sentSites *site.Index
	var sentBudgets *budget.Set
	var tokensChanged <-chan struct{}
	var asked []gatewayapi.RecentQuery
	memory := memoryFeed{memory: g.o.Memory}
	began := g.o.Clock.Now()

	for beat := true; g.o.Leading(); {
		update := g.update(feed.Take())
		update.Recent = asked
		asked = nil
		if beat {
			tokensChanged = g.auth.changed()
			settings := &gatewayapi.Settings{
				Logins:        g.logins(),
				ExternalAllow: g.o.Gateway.ExternalAllow,
				MaxTTL:        gatewayapi.MillisOf(g.o.MaxTTL),
			}
			settings.Cooldown = gatewayapi.MillisOf(g.o.Ledger.CooldownWindow())
			settings.Authority = g.o.Inspection.authorityID()
			if !reflect.DeepEqual(settings, sent) {
				update.Settings, sent = settings, settings
			}
		}

		sites, sitesChanged := g.o.Sites.Watch()
		if sites != sentSites {
			update.Sites = &gatewayapi.Sites{All: sites.Specs()}
			sentSites = sites
			g.forgetOverruledRates(sites)
		}

		update.Memory = memory.next(g.o.Clock.Now())
		budgets, budgetsChanged := g.o.Budgets.Watch()
		if budgets != sentBudgets {
			update.Budgets = budgets
			sentBudgets = budgets
		}

		update.Reconnect = g.o.isCutOff() && g.o.Clock.Since(began) >= cutOffWatch
		if json.MarshalEncode(encoder, update) != nil || control.Flush() != nil || update.Reconnect {
			return
		}

		select {
		case <-feed.Ready():
			beat = false
		case <-sitesChanged:
			beat = false
		case <-budgetsChanged:
			beat = false
		case query := <-queries:
			asked = append(asked, query)
			beat = false
		case <-tokensChanged:
			beat = true
		case <-heartbeat.C:
			beat = true
		case <-r.Context().Done():
			return
		case <-listener.Stopping(r):
			return
		}
	}
}

// timedWriter gives each write its own deadline.
type timedWriter struct {
	io.Writer
	control *http.ResponseController
}

func (w timedWriter) Write(p []byte) (int, error) {
	_ = w.control.SetWriteDeadline(time.Now().Add(writeTime))
	return w.Writer.Write(p)
}

func (g *gatewayProtocol) update(changes lease.Changes) *gatewayapi.Update {
	u := &gatewayapi.Update{Epoch: g.o.Ledger.Epoch(), Version: changes.Version}
	u.Proxies = slices.Grow(u.Proxies, len(changes.Proxies))
	for _, p := range changes.Proxies {
		u.Proxies = append(u.Proxies, gatewayProxy(p))
	}

	for _, name := range changes.Removed {
		u.Removed = append(u.Removed, name.String())
	}
	for _, c := range changes.Cooldowns {
		left := gatewayapi.MillisOf(c.Left + time.Millisecond - 1)
		u.Cooldowns = append(u.Cooldowns, gatewayapi.Cooldown{
			Owner:  c.Owner,
			Target: c.Target,
			Banned: c.Banned,
			Left:   left,
		})
	}

	for _, r := range changes.Retired {
		u.Retired = append(u.Retired, gatewayapi.Retired(r))
	}
	for _, unban := range changes.Unbans {
		u.Unbans = append(u.Unbans, gatewayapi.Unban{Name: unban.Proxy.String(), Target: unban.Target})
	}

	for _, e := range changes.Spent {
		spent := gatewayapi.SpentExit{Name: e.Name, Principal: e.Principal, Target: e.Target, Banned: e.Banned}
		if e.Name == "" {
			spent.Proxy = e.Proxy.String()
		}
		u.Spent = append(u.Spent, spent)
	}
	return u
}

func gatewayProxy(p lease.ProxyState) gatewayapi.Proxy {
	out := gatewayapi.Proxy{
		Namespace: p.Key.Namespace, Name: p.Key.String(), ID: p.LeaseKey().ID(),
		Attributes: p.Attributes, Capped: p.Cap > 0,
		Available: !p.Withdrawn && p.Withheld() == fleet.WithheldNot, Serving: !p.Withdrawn && p.Serving(),
		Unhealthy: p.Verdict.Health == fleet.Unhealthy, Group: p.Group().ID(),
		Rotating: p.Rotating, Exhausted: p.Exhausted(),
		Tier: p.Tier, PerGB: p.Price.PerGB, PerRequest: p.Price.PerRequest,
		SiteCA: p.SiteCA, ObservedCountry: p.FallbackCountry(),
	}
	if out.Serving {
		out.Upstream = p.Endpoint.Upstream(p.TLS, p.Credentials, p.Mode == v1alpha1.ModeExternal)
	}

	for _, key := range p.ExitKeys() {
		if key != (fleet.ExitKey{}) {
			out.Exits = append(out.Exits, key.String())
		}
	}
	return out
}
