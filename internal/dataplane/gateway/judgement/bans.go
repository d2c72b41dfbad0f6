package judgement

import (
	"cmp"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/crawl/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/judgement/blocks"
	"github.com/egress-proxies/egress-proxies-operator/internal/dataplane/gateway/timing"
)

const (
	// confirmationTime is how long an exit stays out of use after the operator has accepted its
	// ban, so that the operator's cooldown has time to arrive.
	confirmationTime = time.Second
	// sharedValidity is how long a pause that another gateway has reported stays in force unless
	// the operator repeats it.
	sharedValidity = 2 * time.Second
)

// Bans has the bans and pauses that are on their way between this gateway and the operator.
type Bans struct {
	// Cooldown is the length of a ban at a site whose Site resource states no cooldown.
	Cooldown time.Duration

	known *blocks.Table
	// pending has the bans that the operator has not accepted yet.
	pending []pendingBan
	// lifted has the bans that have ended since the last report.
	lifted []gatewayapi.Ban
	// shared has the pauses of exits that other gateways have imposed, as the operator last
	// reported them.
	shared []gatewayapi.Pause
}

type pendingBan struct {
	gatewayapi.Ban
	site  blocks.Key
	until time.Time
}

// add bans an exit for the site of sub. known is the record of that site. The ban takes effect in
// this gateway at once, even while the operator is away.
func (b *Bans) add(sub *Subject, known *blocks.Site, ban blocks.Ban, now time.Time) {
	cooldown := b.Cooldown
	if sub.Site.Spec != nil {
		cooldown = cmp.Or(sub.Site.Spec.Cooldown(), cooldown)
	}

	until := now.Add(cooldown)
	known.Observe(blocks.Exclusion{ID: ban.Exit.ID, Until: until}, now)
	if len(b.pending) < gatewayapi.MaxBans {
		reported := gatewayapi.Ban{
			Name:      ban.Exit.Name,
			ID:        ban.Exit.ID,
			Principal: sub.Principal,
			Host:      sub.Host,
			Trial:     ban.Trial,
		}
		reported.TrialAfter = gatewayapi.MillisOf(ban.TrialAfter)
		b.pending = append(b.pending, pendingBan{Ban: reported, site: sub.Scope.Key, until: until})
	}
}

func (b *Bans) lift(sub *Subject) {
	if len(b.lifted) < gatewayapi.MaxBans {
		b.lifted = append(b.lifted, gatewayapi.Ban{
			Name:      sub.Spec.Name,
			ID:        sub.Spec.ID,
			Principal: sub.Principal,
			Host:      sub.Host,
		})
	}
}

// Report adds the bans and the lifted bans to r. Either Delivered or Undelivered must follow.
func (b *Bans) Report(r *gatewayapi.Report, now time.Time) {
	b.pending = slices.DeleteFunc(b.pending, func(ban pendingBan) bool { return !ban.until.After(now) })
	for _, ban := range b.pending {
		r.Bans = append(r.Bans, ban.Ban)
	}
	r.Lifted = b.lifted
	b.lifted = nil
}

// Delivered notes that the operator has accepted the bans of r, and has responded with what other
// gateways have seen.
func (b *Bans) Delivered(r *gatewayapi.Report, resp *gatewayapi.ReportResponse, now time.Time) Effects {
	for _, ban := range b.pending[:len(r.Bans)] {
		until := timing.Earliest(ban.until, now.Add(confirmationTime))
		b.known.Get(ban.site).Observe(blocks.Exclusion{ID: ban.ID, Until: until}, now)
	}
	b.pending = slices.Delete(b.pending, 0, len(r.Bans))

	hasEnded := len(resp.Pauses) < len(b.shared)
	b.pauseUntil(b.shared, now, now)
	b.pauseUntil(resp.Pauses, now.Add(sharedValidity), now)
	b.shared = resp.Pauses
	b.known.SetPeers(resp.Gateways > 1)
	effects := Effects{Wake: hasEnded}
	for _, s := range resp.Rejecting {
		b.observePeerEvent(blocks.Key{Namespace: s.Namespace, Site: s.Site},
			blocks.SharedFacts{Principal: s.Principal, Facts: s.Facts}, &effects, now)
	}
	for _, e := range resp.ExitEvents {
		event := blocks.SharedEvent{
			ID:        e.Exit,
			Kind:      e.Kind,
			At:        now.Add(-e.Age.Duration()),
			Group:     e.Group,
			Principal: e.Principal,
		}
		b.observePeerEvent(blocks.Key{Namespace: e.Namespace, Site: e.Site}, event, &effects, now)
	}
	return effects
}

// observePeerEvent passes the event of another gateway to its site, and adds what follows from it
// to effects.
func (b *Bans) observePeerEvent(key blocks.Key, event blocks.Event, effects *Effects, now time.Time) {
	for _, effect := range b.known.Get(key).Observe(event, now) {
		switch e := effect.(type) {
		case blocks.LearnRate:
			effects.Rates = append(effects.Rates, Rate{Key: key, Limit: e.Limit})
		case blocks.TellPeers:
			effects.ReportDue = true
		case blocks.Wake:
			effects.Wake = true
		}
	}
}

// pauseUntil applies the pauses of other gateways, with until as their end. It skips the sites for
// which this gateway has no requests.
func (b *Bans) pauseUntil(pauses []gatewayapi.Pause, until, now time.Time) {
	for _, p := range pauses {
		pause := blocks.SharedPause{
			ID: p.Exit, Until: until, Principal: p.Principal, RejectedFor: p.RejectedFor.Duration(),
			Refused: p.Refused, Sign: p.Sign, EndsPassed: p.EndsPassed,
		}
		b.known.Get(blocks.Key{Namespace: p.Namespace, Site: p.Site}).Observe(pause, now)
	}
}

// Undelivered keeps the lifted bans of r for the next report. The new bans in r are still pending,
// and need no action.
func (b *Bans) Undelivered(r *gatewayapi.Report) { b.lifted = append(b.lifted, r.Lifted...) }

// Unban is a user's order to forget the evidence against a proxy and its group.
type Unban struct {
	Proxy *gatewayapi.Proxy
	// Target is the host for which the user has ordered the unban.
	Target string
	// Site is the site.Site.Key of Target, by which the other hosts of the same Site are found.
	Site string
}

// Unban carries out users' orders to forget the evidence against proxies and their groups. It takes
// time in proportion to the known sites.
func (b *Bans) Unban(unbans []Unban, now time.Time) {
	if len(unbans) == 0 {
		return
	}

	byTarget := map[blocks.Key]blocks.Unban{}
	for _, u := range unbans {
		for _, name := range [...]string{u.Target, u.Site} {
			key := blocks.Key{Namespace: u.Proxy.Namespace, Site: name}
			if byTarget[key].Exits == nil {
				byTarget[key] = blocks.Unban{Exits: map[string]bool{}, Groups: map[string]bool{}, NamesSite: u.Target != ""}
			}
			byTarget[key].Exits[u.Proxy.ID] = true
			byTarget[key].Groups[u.Proxy.Group] = true
		}
	}

	for key, known := range b.known.All() {
		for name := range (policy.Target{Host: known.Host}).Names() {
			known.Observe(byTarget[blocks.Key{Namespace: key.Namespace, Site: name}], now)
		}
		known.Observe(byTarget[key], now)
	}
}
