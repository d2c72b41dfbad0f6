package blocks

import (
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/gatewayapi"
	"github.com/egress-proxies/egress-proxies-operator/internal/site"
)

// slowestRetest bounds the time between two tests of a banned exit, which begins at lastingAfter and doubles.
const slowestRetest = 2 * time.Minute

// ban follows the proof that the site shuts e out for long. Further exits with the same sign are banned without tests.
func (s *Site) ban(e Exit, d *Diagnosis, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	if sign := x.streak.sign; !sign.Final {
		*s.signs.open(sign) = meaning{ban: now}
	}
	x.worked = x.worked || s.group(e.Group, now).worked && d.stage == testing // the group's success has shown that another address helps
	limit := s.learnFromFirewall(&x.streak, now)
	o := s.banAndRetest(e, d, true, now)
	o.Limit = limit
	return o
}

func (s *Site) banAndRetest(e Exit, d *Diagnosis, proven bool, now time.Time) Outcome {
	x := s.exit(e.ID, now)
	d.stage = banned
	d.sign = x.streak.sign
	d.since = x.streak.since
	o := s.refuse(e, proven, now)
	if len(o.Bans) > 0 && d.control.Source != None && !e.Disposable {
		o.Next = d.afterBan(now)
	}
	return o
}

func (d *Diagnosis) afterBan(now time.Time) Step {
	next := d.step(TestAfterBan)
	next.At = now.Add(min(lastingAfter<<min(d.level, 8), slowestRetest))
	d.level++
	return next
}

// Postpone returns the step that follows a TestAfterBan which no request has waited for.
func (d *Diagnosis) Postpone(now time.Time) Step {
	d.level--
	return d.afterBan(now)
}

func (s *Site) weighAfterBan(e Exit, d *Diagnosis, f Finding, now time.Time) Outcome {
	if !f.Normal() || f.Static && !s.guardsStatic && d.sign.Outcome == site.Refused {
		return Outcome{Next: d.afterBan(now)}
	}
	x := s.exit(e.ID, now)
	x.excluded = time.Time{}
	s.signs.open(d.sign).ban = time.Time{} // waiting has helped after all
	if d.sign.Outcome == site.Unreachable {
		s.history.cameBack = now
	}
	o := s.Normal(e, Response{Static: f.Static, Sent: f.Sent}, now)
	o.Lift = true
	return o
}

// mayTry reports whether the pool of e may replace it to tell a firewall from an outage, and counts that.
func (s *Site) mayTry(e Exit, now time.Time) bool {
	key := Key{s.key.Namespace, e.Group}
	if !e.Replaceable || !s.exit(e.ID, now).worked || now.Sub(s.table.trials[key]) < gatewayapi.TrialInterval {
		return false
	}
	s.table.trials[key] = now
	return true
}
