package blocks

import (
	"maps"
	"slices"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/fair"
	"github.com/egress-proxies/egress-proxies-operator/internal/policy"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

const (
	// noteMemory is how long something that a site has done is reported.
	noteMemory = 5 * time.Minute
	// shareGrace is how long an exit still counts as paused after its pause, for its test.
	shareGrace = 2 * time.Second
)

// notes has what a site has done recently.
type notes map[gatewayapi.Conclusion]*note

type note struct {
	sign        site.Sign
	first, last time.Time
}

func (s *Site) note(c gatewayapi.Conclusion, sign site.Sign, now time.Time) {
	if s.notes == nil {
		s.notes = notes{}
	}
	n := s.notes[c]
	if n == nil || c == gatewayapi.Recovered {
		n = &note{first: now}
		s.notes[c] = n
	}
	n.sign = sign
	n.last = now
	s.table.troubled[s] = struct{}{}
}

// Unwelcome records that the site refuses the client itself.
func (s *Site) Unwelcome(sign site.Sign, now time.Time) { s.note(gatewayapi.RejectsClient, sign, now) }

func conclusionOfBan(sign site.Sign) gatewayapi.Conclusion {
	if sign.Outcome == site.Unreachable {
		return gatewayapi.Firewalls
	}
	return gatewayapi.Bans
}

// repeats reports whether the note about c only repeats another one. Before a limit or a ban is known, its signs look like chance.
func (all notes) repeats(c gatewayapi.Conclusion) bool {
	var stronger []gatewayapi.Conclusion
	switch c {
	case gatewayapi.Errs, gatewayapi.Forbids:
		stronger = []gatewayapi.Conclusion{gatewayapi.Limits, gatewayapi.Recovered, gatewayapi.Firewalls}
	case gatewayapi.Recovered:
		stronger = []gatewayapi.Conclusion{gatewayapi.Limits, gatewayapi.Bans, gatewayapi.Firewalls}
	default:
	}
	return slices.ContainsFunc(stronger, func(other gatewayapi.Conclusion) bool {
		return all[other] != nil && (all[other].sign == all[c].sign || all[other].sign.Outcome == site.Unreachable && all[c].sign.Outcome == site.Unreachable)
	})
}

// paused reports whether x is out of use, or about to be tested.
func (x *exitState) paused(now time.Time) bool {
	return x.diagnosis != nil || now.Before(policy.Later(x.pause.until, x.pause.probed).Add(shareGrace))
}

// findings returns what the site does now, and what it has done recently. It forgets older notes.
func (s *Site) findings(now time.Time) (all []gatewayapi.Finding) {
	maps.DeleteFunc(s.notes, func(_ gatewayapi.Conclusion, n *note) bool { return now.Sub(n.last) > noteMemory })
	add := func(c gatewayapi.Conclusion, sign site.Sign, since time.Time, exits int) {
		all = append(all, gatewayapi.Finding{
			Namespace: s.key.Namespace, Host: s.host, Principal: s.principal, Conclusion: c, Sign: sign.Name, For: gatewayapi.MillisOf(now.Sub(since)), Exits: exits,
		})
	}
	var first *streak
	exits := 0
	for _, x := range s.held {
		if k := &x.streak; x.paused(now) && (x.pause.confirmed || x.pause.level > 2 || x.pause.until.Sub(k.last) > outageTime) && now.Sub(k.since) >= pauses[1] {
			exits++
			if first == nil || k.since.Before(first.since) {
				first = k
			}
		}
	}
	switch t := &s.history.trouble; {
	case first == nil && !s.DownSince().IsZero() && now.Sub(t.since) >= pauses[1] && now.Sub(s.seen) < noteMemory:
		add(gatewayapi.Down, t.held, t.since, 0) // nothing has shown that it is back
	case first == nil:
	case first.sign.Outcome == site.Refused:
		add(gatewayapi.Testing, first.sign, first.since, exits)
	case s.notes[gatewayapi.Limits] != nil && s.notes[gatewayapi.Limits].sign == first.sign:
	case first.sign.Outcome == site.Limited && first.sign.Name != "503":
		add(gatewayapi.Limits, first.sign, first.since, exits)
	case !t.since.IsZero() && now.Sub(t.since) >= pauses[1]:
		add(gatewayapi.Down, first.sign, t.since, exits)
	default:
		add(gatewayapi.Failing, first.sign, first.since, exits)
	}
	live := len(all)
	for c, n := range s.notes {
		if !s.notes.repeats(c) && (live == 0 || all[0].Conclusion != c && (c != gatewayapi.Errs && c != gatewayapi.Recovered)) {
			add(c, n.sign, n.first, 0)
		}
	}
	return all
}

// Report adds the findings and the pauses to r. shared says that there are several principals, of which each gets its share of the room.
func (t *Table) Report(r *gatewayapi.Report, shared bool, now time.Time) {
	var findings, paused fair.Counts
	for s := range t.troubled {
		found, busy := s.findings(now), false
		for _, f := range found {
			if findings.HasRoom(s.principal, gatewayapi.MaxFindings, shared) {
				findings.Add(s.principal, 1)
				r.Findings = append(r.Findings, f)
			}
		}
		for id, x := range s.held {
			busy = busy || x.paused(now)
			// A short pause would be over before another gateway has learned of it.
			long := x.pause.confirmed && x.pause.level > 1 || x.pause.until.Sub(x.streak.last) > outageTime
			// A test that cannot connect does no harm, and each gateway needs its own to tell a firewall from an outage.
			if long && !cannotConnect(x.streak.sign) && x.paused(now) && !x.pause.shared.After(now) && paused.HasRoom(s.principal, gatewayapi.MaxPauses, shared) {
				paused.Add(s.principal, 1)
				r.Pauses = append(r.Pauses, gatewayapi.Pause{Namespace: s.key.Namespace, Site: s.key.Site, Exit: id})
			}
		}
		if !busy && len(found) == 0 && len(s.notes) == 0 {
			delete(t.troubled, s)
		}
	}
}
