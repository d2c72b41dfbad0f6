package lease

import (
	"cmp"
	"context"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/fleet"
)

// Report is what a client saw when it used a proxy.
type Report struct {
	Principal string
	Result    Result
	// Target is a canonical host name. If it is empty, the lease's target applies, and without one every target.
	Target string
	// Cooldown is how long the cooldown lasts, at most Options.MaxCooldown. Zero means Options.CooldownWindow.
	Cooldown time.Duration
}

// Report records r for the lease id, which may have ended up to the cooldown window ago. The cooldown applies to the proxy and to
// its exits, and only to the exits if the instance has left the fleet. A proxy or exit that already has MaxTargets cooldowns gets
// one for every target. A report never shortens a cooldown.
//
// Errors: ErrUnknownLease, ErrResult, ErrMayNotGrant, ctx's error.
func (l *Ledger) Report(ctx context.Context, id string, r Report) error {
	return l.report(ctx, r, id, func(now time.Time) (*account, string, error) { return l.reportable(id, r.Principal, now) })
}

// reportable returns the account and target of a live or remembered lease. l.mu is held.
func (l *Ledger) reportable(id, principal string, now time.Time) (*account, string, error) {
	if held := l.leases[id]; held != nil && held.principal == principal {
		return held.account, held.target, nil
	}
	if a, left := l.ended.find(id, principal, now); a != nil {
		return a, left.target, nil
	}
	return nil, "", ErrUnknownLease
}

// ReportProxy is Report for a client without a lease.
//
// Errors: ErrProxyGone, ErrResult, ErrMayNotGrant, ctx's error.
func (l *Ledger) ReportProxy(ctx context.Context, key fleet.LeaseKey, r Report) error {
	return l.report(ctx, r, "", func(time.Time) (*account, string, error) {
		if l.known[key] == nil {
			return nil, "", ErrProxyGone
		}
		return l.account(key), "", nil
	})
}

// subject finds the account that a report is about and its default target. l.mu is held.
type subject func(now time.Time) (_ *account, target string, _ error)

func (l *Ledger) report(ctx context.Context, r Report, lease string, about subject) error {
	if !r.Result.Valid() {
		return ErrResult
	}
	started, err := l.record(r, lease, about)
	if started != nil && l.o.OnCooldown != nil {
		l.o.OnCooldown(*started)
	}
	if err != nil || l.o.Store == nil || r.Result == ResultOK {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.commit(ctx, false)
}

// record applies a valid report. It returns the cooldown if one was started for a proxy of the fleet.
func (l *Ledger) record(r Report, lease string, about subject) (*Cooldown, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	if !l.o.MayGrant() {
		return nil, ErrMayNotGrant
	}
	a, leasedFor, err := about(now)
	if err != nil {
		return nil, err
	}
	l.tally.reports[r.Result]++
	if r.Result == ResultOK {
		return nil, nil
	}
	target, until := cmp.Or(r.Target, leasedFor), now.Add(cmp.Or(min(r.Cooldown, l.o.MaxCooldown), l.o.CooldownWindow))
	for _, key := range a.exits {
		if key != (fleet.ExitKey{}) {
			e := l.exit(key)
			e.id = key.String()
			l.cool(&e.cooldowns, target, r.Result, until, now)
		}
	}
	if l.accounts[a.key] == a {
		a.id = a.key.ID()
		l.cool(&a.cooldowns, target, r.Result, until, now)
	}
	s := a.seat()
	if s == nil {
		return nil, nil
	}
	if r.Result == ResultBanned {
		a.noteBan(ban{lease, target, now}, now.Add(-l.o.CooldownWindow))
		l.journal.bans(a)
	}
	return &Cooldown{Proxy: s.proxy.Key, Principal: r.Principal, Result: r.Result, Target: target, Until: until}, nil
}

// ClearCooldowns ends the cooldowns of key and of its exits for target, or all of them if target is empty. Naming a target does
// not end a cooldown for every target. Other proxies keep the cooldowns that were reported on them.
//
// Errors: ErrMayNotGrant, ctx's error.
func (l *Ledger) ClearCooldowns(ctx context.Context, key fleet.LeaseKey, target string) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	if !l.o.MayGrant() {
		return ErrMayNotGrant
	}
	if s := l.known[key]; s != nil {
		for cs := range s.cooldowns() {
			l.warm(cs, target)
		}
		if s.account != nil {
			s.account.forgetBans(target)
			l.journal.bans(s.account)
		}
	}
	l.serve(now)
	return l.commit(ctx, false)
}
