package gateway

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
)

// confirmationTime is how long an exit stays out of use after the operator has taken its ban, until the cooldown is in the view.
const confirmationTime = time.Second

// pendingBan is a ban that the operator has not taken yet.
type pendingBan struct {
	gatewayapi.Ban
	site  blocks.Key
	until time.Time
}

// banLocked bans exits for the site of t. It takes effect in this gateway at once, also while the operator is away.
func (g *Gateway) banLocked(t *try, exits []blocks.Exit, now time.Time) {
	for _, e := range exits {
		if e.Disposable { // it was given up when it was refused
			continue
		}
		cooldown := g.cooldown
		if t.site.Spec != nil {
			cooldown = cmp.Or(t.site.Spec.Cooldown(), cooldown)
		}
		until := now.Add(cooldown)
		g.openSiteLocked(t, now).Exclude(e.ID, until, now)
		if len(g.bans) < gatewayapi.MaxBans {
			ban := gatewayapi.Ban{Name: e.Name, ID: e.ID, Principal: t.client.principal, Host: t.host}
			g.bans = append(g.bans, pendingBan{Ban: ban, site: t.siteKey(), until: until})
		}
		g.reportSoon()
	}
}

// carryOutLocked acts on the outcome of a blocked response to t.
func (g *Gateway) carryOutLocked(t *try, outcome blocks.Outcome, now time.Time) {
	if outcome.Verdict == blocks.Refused {
		g.giveUpLocked(t.exit)
	}
	g.banLocked(t, outcome.Bans, now)
}

// pendingBansLocked returns the bans for the next report. They stay pending until confirmBansLocked.
func (g *Gateway) pendingBansLocked(now time.Time) (bans []gatewayapi.Ban) {
	g.bans = slices.DeleteFunc(g.bans, func(b pendingBan) bool { return !b.until.After(now) })
	for _, b := range g.bans {
		bans = append(bans, b.Ban)
	}
	return bans
}

// confirmBansLocked notes that the operator has taken the first n pending bans.
func (g *Gateway) confirmBansLocked(n int, now time.Time) {
	for _, b := range g.bans[:n] {
		if known := g.known.Get(b.site); known != nil {
			known.Shorten(b.ID, now.Add(confirmationTime))
		}
	}
	g.bans = slices.Delete(g.bans, 0, n)
}

// blockedGroupsLocked returns the blocked groups for a report. With several principals, each gets its share of the room.
func (g *Gateway) blockedGroupsLocked(now time.Time) (groups []gatewayapi.BlockedGroup) {
	var counts fair.Counts
	for b := range g.known.Blocked() {
		if counts.HasRoom(b.Principal, gatewayapi.MaxBlockedGroups, g.shared) {
			counts.Add(b.Principal, 1)
			groups = append(groups, gatewayapi.BlockedGroup{
				Namespace: b.Namespace, Group: b.Group, Host: b.Host, Principal: b.Principal, NextTrial: gatewayapi.MillisOf(max(b.NextTrial.Sub(now), 0)),
			})
		}
	}
	return groups
}

// forgiven are the exits and groups of one namespace that were unbanned for one target.
type forgiven struct{ exits, groups map[string]bool }

// unbanLocked forgets what is held against the proxies of unbans and against their groups.
func (g *Gateway) unbanLocked(unbans []gatewayapi.Unban) {
	if len(unbans) == 0 {
		return
	}
	byTarget := map[blocks.Key]forgiven{}
	for _, u := range unbans {
		p := g.proxies[u.Name]
		if p == nil {
			continue
		}
		// The second key finds the other hosts of the target's Site.
		for _, name := range [...]string{u.Target, g.sites.Load().Find(p.spec.Namespace, u.Target).Key} {
			key := blocks.Key{Namespace: p.spec.Namespace, Site: name}
			if byTarget[key].exits == nil {
				byTarget[key] = forgiven{exits: map[string]bool{}, groups: map[string]bool{}}
			}
			byTarget[key].exits[p.spec.ID] = true
			byTarget[key].groups[p.spec.Group] = true
		}
	}
	for key, known := range g.known.All() {
		for name := range (policy.Target{Host: known.Host()}).Names() {
			f := byTarget[blocks.Key{Namespace: key.Namespace, Site: name}]
			known.Forgive(f.exits, f.groups)
		}
		known.Forgive(byTarget[key].exits, byTarget[key].groups)
	}
}
