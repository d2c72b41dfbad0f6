package exits

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

// confirmationTime is how long an exit stays out of use after the operator has taken its ban, until the cooldown is in the view.
const confirmationTime = time.Second

// evidence is what inspected responses have shown about the exits. Package blocks draws the conclusions.
type evidence struct {
	view      *view
	reportDue timing.Signal

	known *blocks.Table
	// bans are those that the operator has not taken yet.
	bans []pendingBan
	// lifted are the bans that have ended since the last report.
	lifted []gatewayapi.Ban
	// shared are the pauses that other gateways keep.
	shared []gatewayapi.Pause
	// silent has the tries that wait for a control request because they have got no response so far.
	silent map[silenceKey][]*Try
}

type pendingBan struct {
	gatewayapi.Ban
	site  blocks.Key
	until time.Time
}

// describe describes e to package blocks. A rotating proxy without a vendor's exit stands for a new one.
func (ev *evidence) describe(e exit) blocks.Exit {
	s := e.proxy.spec
	if e.proxy.rotation() != nil || e.vendor != nil {
		return blocks.Exit{ID: e.id(), Name: s.Name, Vendor: s.ID, Group: s.Group, Disposable: true}
	}
	return blocks.Exit{ID: s.ID, Name: s.Name, Group: s.Group, GroupSize: ev.view.picker.groupSizes.Held(s.groupKey), Joined: e.proxy.joined, Replaceable: s.inPool()}
}

// about returns what is known about the exits of a namespace for host, which can be nil.
func (ev *evidence) about(namespace, host string) *blocks.Site {
	return ev.known.Get(blocks.Key{Namespace: namespace, Site: ev.view.siteOf(namespace, host).Key})
}

// open returns what is known about the site of t, for adding to it.
func (ev *evidence) open(t *Try, now time.Time) *blocks.Site {
	known := ev.known.Open(t.scope.key, t.host, t.client.Principal, now)
	known.Section = t.scope.section
	return known
}

// ban bans an exit for the site of t. It takes effect in this gateway at once, also while the operator is away.
func (ev *evidence) ban(t *Try, b blocks.Ban, now time.Time) {
	cooldown := ev.view.settings.Load().Cooldown.Duration()
	if t.site.Spec != nil {
		cooldown = cmp.Or(t.site.Spec.Cooldown(), cooldown)
	}
	until := now.Add(cooldown)
	ev.open(t, now).Observe(blocks.Exclusion{ID: b.Exit.ID, Until: until}, now)
	if len(ev.bans) < gatewayapi.MaxBans {
		ban := gatewayapi.Ban{Name: b.Exit.Name, ID: b.Exit.ID, Principal: t.client.Principal, Host: t.host, Trial: b.Trial}
		ev.bans = append(ev.bans, pendingBan{Ban: ban, site: t.scope.key, until: until})
	}
	ev.reportDue.Send()
}

func (ev *evidence) lift(t *Try) {
	if len(ev.lifted) < gatewayapi.MaxBans {
		ev.lifted = append(ev.lifted, gatewayapi.Ban{Name: t.spec.Name, ID: t.spec.ID, Principal: t.client.Principal, Host: t.host})
		ev.reportDue.Send()
	}
}

// sharedValidity is how long the pause of another gateway holds without a further response of the operator.
const sharedValidity = 2 * time.Second

// share replaces the pauses that other gateways keep. It leaves out the sites for which this gateway has no requests.
func (ev *evidence) share(pauses []gatewayapi.Pause, now time.Time) {
	for _, p := range ev.shared {
		ev.known.Get(blocks.Key{Namespace: p.Namespace, Site: p.Site}).Observe(blocks.SharedPause{ID: p.Exit, Until: now}, now)
	}
	for _, p := range pauses {
		ev.known.Get(blocks.Key{Namespace: p.Namespace, Site: p.Site}).Observe(blocks.SharedPause{ID: p.Exit, Until: now.Add(sharedValidity)}, now)
	}
	if len(pauses) < len(ev.shared) {
		ev.view.announce()
	}
	ev.shared = pauses
}

// pendingBans returns the bans for the next report. They stay pending until confirmBans.
func (ev *evidence) pendingBans(now time.Time) (bans []gatewayapi.Ban) {
	ev.bans = slices.DeleteFunc(ev.bans, func(b pendingBan) bool { return !b.until.After(now) })
	for _, b := range ev.bans {
		bans = append(bans, b.Ban)
	}
	return bans
}

// confirmBans notes that the operator has taken the first n pending bans.
func (ev *evidence) confirmBans(n int, now time.Time) {
	for _, b := range ev.bans[:n] {
		ev.known.Get(b.site).Observe(blocks.Exclusion{ID: b.ID, Until: timing.Earliest(b.until, now.Add(confirmationTime))}, now)
	}
	ev.bans = slices.Delete(ev.bans, 0, n)
}

// unban forgets what is held against the proxies of unbans and against their groups.
func (ev *evidence) unban(unbans []gatewayapi.Unban, now time.Time) {
	if len(unbans) == 0 {
		return
	}
	byTarget := map[blocks.Key]blocks.Unban{}
	for _, u := range unbans {
		p := ev.view.picker.proxies[u.Name]
		if p == nil {
			continue
		}
		// The second key finds the other hosts of the target's Site.
		for _, name := range [...]string{u.Target, ev.view.siteOf(p.spec.Namespace, u.Target).Key} {
			key := blocks.Key{Namespace: p.spec.Namespace, Site: name}
			if byTarget[key].Exits == nil {
				byTarget[key] = blocks.Unban{Exits: map[string]bool{}, Groups: map[string]bool{}}
			}
			byTarget[key].Exits[p.spec.ID] = true
			byTarget[key].Groups[p.spec.Group] = true
		}
	}
	for key, known := range ev.known.All() {
		for name := range (policy.Target{Host: known.Host}).Names() {
			known.Observe(byTarget[blocks.Key{Namespace: key.Namespace, Site: name}], now)
		}
		known.Observe(byTarget[key], now)
	}
}

// observe passes an event of t to package blocks, and carries out the effects. It returns the checks of other exits that this begins. An
// check about the exit of t is left in t.check, because it must wait until t has ended.
func (m *Manager) observe(t *Try, event blocks.Event, now time.Time) (checks []*Check) {
	ev := m.evidence
	woken := false
	known := ev.open(t, now)
	known.NeedsNoExit = !m.isStillCrawled(t, now) || t.scope.unproven
	for _, effect := range known.Observe(event, now) {
		switch e := effect.(type) {
		case blocks.SendControls:
			if e.Check.Exit.ID == t.exit.id() {
				t.check = e.Check
			} else if p := m.view.picker.instance(e.Check.Exit.Name, e.Check.Exit.ID); p != nil {
				other := &Try{client: t.client, host: t.host, crawled: t.crawled, exit: exit{proxy: p}, spec: p.spec, site: t.site, scope: t.scope}
				checks = append(checks, m.newCheck(e.Check, other, nil, now))
			} else { // that exit is gone
				m.observe(t, blocks.TestSkipped{Check: e.Check}, now)
			}
		case blocks.Ban:
			ev.ban(t, e, now)
			woken = true
		case blocks.Lift:
			ev.lift(t)
		case blocks.Drop:
			m.vendor.giveUp(m.vendor.byName[e.Exit.ID])
		case blocks.LearnRate:
			m.learnRate(t, e.Limit, now)
		case blocks.Probe:
			m.health.failing[e.Exit.Name] = struct{}{}
		case blocks.Wake:
			woken = true
		}
	}
	if woken {
		m.view.announce()
	}
	return checks
}
