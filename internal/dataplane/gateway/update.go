package gateway

import (
	"reflect"
	"slices"

	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/upstream"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// apply takes in one update. A snapshot replaces everything that was known.
func (g *Gateway) apply(u *gatewayapi.Update, snapshot bool) {
	g.queueQueries(u.Recent)
	if u.Sites != nil {
		g.sites.Store(site.NewIndex(u.Sites.All))
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := g.o.Clock.Now()
	if snapshot {
		g.restartLocked(u)
	}
	g.connected = true
	g.heard = now
	g.epoch = u.Epoch
	before := g.version
	g.version = u.Version
	if u.Settings != nil {
		g.applySettingsLocked(u.Settings)
	}
	if u.Budgets != nil {
		g.setBudgetsLocked(u.Budgets, now)
	}
	g.dropIdleLocked(g.leavingLocked(u))
	withdrawn, recheck := len(u.Removed) > 0, u.Settings != nil
	for _, name := range u.Removed {
		g.remove(name)
	}
	for _, p := range u.Proxies {
		if old := g.proxies[p.Name]; old == nil || !reflect.DeepEqual(old.spec.Proxy, p) {
			withdrawn = withdrawn || !p.Serving
			recheck = recheck || old != nil && old.load > 0
			g.put(&spec{
				Proxy: p, authorization: p.Upstream.Authorization(), responseFields: "X-Egress-Proxy: " + p.Name + "\r\n",
				usageGroup: p.Namespace + "/" + p.Group,
			})
			g.assignPursesLocked(g.proxies[p.Name])
		}
		if known := g.proxies[p.Name]; p.Available && known.joined.IsZero() {
			known.joined = now
		}
	}
	for _, c := range u.Cooldowns {
		g.setCooldown(c, now)
		recheck = recheck || c.Left > 0
	}
	for _, r := range u.Retired {
		g.retireLocked(r, now)
	}
	for _, e := range u.Spent {
		g.applySpentLocked(e)
	}
	g.unbanLocked(u.Unbans)
	g.reviewSparesLocked(u.Settings != nil) // the settings say which addresses may be dialled
	if recheck || len(u.Spent) > 0 {
		unsettled := g.reviewTriesLocked(now)
		if unsettled && limitsRate(u) {
			g.delayAcknowledgementLocked(before)
		}
	}
	g.countDue = g.countDue || withdrawn
	urgent := len(u.Cooldowns)+len(u.Retired)+len(u.Unbans)+len(u.Spent) > 0
	if withdrawn || urgent {
		g.reportSoon() // a drain, or the client that caused the change, waits for the acknowledgement
	}
	if snapshot || u.Settings != nil || u.Sites != nil || u.Budgets != nil || len(u.Proxies) > 0 || urgent {
		g.announceLocked()
	}
}

// limitsRate reports whether u has a rate limit, after which tunnels are closed only between two requests.
func limitsRate(u *gatewayapi.Update) bool {
	return slices.ContainsFunc(u.Cooldowns, func(c gatewayapi.Cooldown) bool { return c.Left > 0 && !c.Banned }) ||
		slices.ContainsFunc(u.Spent, func(e gatewayapi.SpentExit) bool { return !e.Banned })
}

// leavingLocked returns the IDs of the proxies that u takes out of service.
func (g *Gateway) leavingLocked(u *gatewayapi.Update) map[string]bool {
	leaving := map[string]bool{}
	for _, name := range u.Removed {
		if old := g.proxies[name]; old != nil {
			leaving[old.spec.ID] = true
		}
	}
	for i := range u.Proxies {
		p := &u.Proxies[i]
		if old := g.proxies[p.Name]; old != nil && old.spec.Serving && (!p.Serving || p.ID != old.spec.ID) {
			leaving[old.spec.ID] = true
		}
	}
	return leaving
}

// restartLocked prepares for a snapshot. Proxies that remain keep their load.
func (g *Gateway) restartLocked(u *gatewayapi.Update) {
	remains := make(map[string]bool, len(u.Proxies))
	for i := range u.Proxies {
		remains[u.Proxies[i].Name] = true
	}
	for name := range g.proxies {
		if !remains[name] {
			g.remove(name)
		}
	}
	g.cooldowns = map[string]map[owner]policy.Cooldown{}
	g.watches++
	g.doubtHoldsLocked(u.Epoch != g.epoch)
}

func (g *Gateway) applySettingsLocked(s *gatewayapi.Settings) {
	g.maxTTL = s.MaxTTL.Duration()
	g.cooldown = s.Cooldown.Duration()
	g.hasAuthority = s.Authority != ""
	g.issuer.SetAuthority(s.Authority)
	g.logins = make(map[gatewayapi.Digest]*gatewayapi.Principal, len(s.Logins))
	g.shared = false
	for _, login := range s.Logins {
		g.shared = g.shared || login.Principal.Name != s.Logins[0].Principal.Name
		g.logins[login.Digest] = &login.Principal
	}
	g.external.Store(new(upstream.RefuseInternal(s.ExternalAllow)))
	g.forgetClasses()
}
