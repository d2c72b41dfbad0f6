package blocks

import (
	"maps"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/site"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/internal/urls"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks/rules"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/scopes"
)

// Separate gives a section or an owner a record of its own, because it has its own limit. The
// pauses and facts which that limit has caused in s move to the new record. Separate returns the
// effects for s.
func (s *Site) Separate(e scopes.Separation, now time.Time) []Effect {
	key := Key{Namespace: s.key.Namespace, Site: e.Key}
	if outdated := s.table.Get(key); outdated != nil {
		s.table.remove(outdated)
	}

	part := s.table.Open(key, e.Host, e.Principal, now)
	part.Scope = e.Scope
	part.inherit(s, e.Share)
	part.logins = s.logins.Split(e.Sign, e.Share)
	if e.Proven {
		moment{part, now}.note(gatewayapi.Limits, e.Sign)
		moment{part, now}.counters(e.Sign).Limits++
	}

	o := s.observation(now)
	for _, x := range s.exits {
		o.handOver(x, part, &e)
	}
	o.forgetLimit(e.Sign)
	return o.effects
}

// inherit copies what is known about the whole site. The scope has had that share of its pages.
func (s *Site) inherit(whole *Site, share float64) {
	s.controls = whole.controls
	s.guardsStatic = whole.guardsStatic
	s.facts = maps.Clone(whole.facts)
	s.history = whole.history
	s.history.suspectedOutage.urls = urls.Set{}
	s.rates = whole.rates
	s.rates.run = whole.rates.run.Part(share)

	for name, g := range whole.groups {
		copied := &group{name: name, seen: g.seen, served: g.served, quarantined: maps.Clone(g.quarantined)}
		s.groups[name] = copied
		if g.phase == blocked {
			copied.breaker = copied.block(g.interval, g.since)
			s.table.blocked[copied] = s
		}
	}
}

// handOver copies the record of x to part, which is the record of a newly separated section or
// owner. If the limit of that scope has held x back, x stays held back only there.
func (o *observation) handOver(x *exit, part *Site, e *scopes.Separation) {
	// An exit that has never been served may be unusable for all paths. That does not apply to the
	// scope of an owner, because only this owner has tried the exit.
	mayBeUnusable := !x.served && e.Dimension == scopes.ByPath
	isHeldByScope := !mayBeUnusable && x.rejectionRun.sign.Name == e.Sign.Name

	copied := &exit{
		exitState: x.copyForScope(o.now), Exit: x.Exit, seen: x.seen, rejectedFor: x.rejectedFor, meter: x.meter,
	}
	copied.meter.run = x.meter.run.Part(e.Share)
	if isHeldByScope && x.episode != nil {
		copied.episode = x.episode
		copied.episode.exit = copied
	}
	part.exits[x.ID] = copied
	if copied.phase == paused {
		part.paused[x.ID] = copied
	}

	x.meter.recent = 0
	if !isHeldByScope {
		return
	}
	if x.check != nil {
		o.conclude(x, x.check, rules.Separated, nil)
	}
	o.move(x, exitEvent{kind: exonerated, sent: o.now, now: o.now})
}

// forgetLimit drops what the site was thought to do with that kind of rejection.
func (o *observation) forgetLimit(sign site.Sign) {
	s := o.site
	if o.knows(meansLimit, sign) {
		o.emit(LearnRate{Limit: revocation(o.now)})
	}

	maps.DeleteFunc(s.facts, func(key factKey, _ time.Time) bool { return key.sign.Name == sign.Name })
	s.findings.WithdrawSign(sign)
	s.rates.recent = 0
	s.history.suspectedOutage = suspectedOutage{}
	o.emit(Wake{})
}

// banOnlyHarms reports whether a ban of x for that kind of rejection would take the exit from the
// rest of the site, and gain the scope of s nothing.
func (s *Site) banOnlyHarms(x *exit, sign site.Sign) bool {
	if s.Scope.Dimension == scopes.ByOwner {
		return sign.Name == s.Scope.Sign
	}
	return s.Scope.Dimension == scopes.ByPath && !x.Replaceable
}
