package lease

import (
	"context"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// Report is what a client saw when it used a proxy.
type Report struct {
	Principal string
	// Shared says that the installation has other principals. At the limit on cooldowns, the ledger
	// then ends another cooldown early, and never widens the new cooldown to every target.
	Shared bool
	Result Result
	// Target is the canonical name of the host that the report is about. If it is empty, the lease's
	// target applies. If the lease has no target either, the report applies to every target.
	Target string
	// Cooldown is how long the cooldown lasts, at most Options.MaxCooldown. Zero means
	// Options.CooldownWindow.
	Cooldown time.Duration
	// Exit names the exit of a rotating proxy that the report is about. It can be empty.
	Exit string

	fromGateway bool
}

// Report records r for the lease id, which may have ended up to the cooldown window ago. The
// resulting cooldown applies to the proxy and to its exits, or only to the exits if the instance
// has left the fleet. If there is no room for another target, the cooldown applies to every target;
// but if r.Shared is set, it displaces a cooldown of the principal that has the most. Apart from
// that, a report never shortens a cooldown. A report on a rotating proxy starts no cooldown, and
// takes one exit out of use instead.
//
// Errors: ErrUnknownLease, ErrResult, ErrMayNotGrant, ctx's error.
func (l *Ledger) Report(ctx context.Context, id string, r Report) error {
	return l.report(ctx, r, func(now time.Time) (subject, error) { return l.leases.subjectOf(id, r.Principal, now) })
}

// ReportProxy is Report for a client without a lease.
//
// Errors: ErrProxyGone, ErrResult, ErrMayNotGrant, ctx's error.
func (l *Ledger) ReportProxy(ctx context.Context, key fleet.LeaseKey, r Report) error {
	return l.report(ctx, r, func(time.Time) (subject, error) {
		if l.roster.known[key] == nil {
			return subject{}, ErrProxyGone
		}
		return subject{account: l.roster.account(key)}, nil
	})
}

// ReportSession is like Report, but for the session id and the named proxy that the session has or
// had. Naming the proxy keeps a late report from hitting the proxy that the session has moved to
// since. If the ledger does not remember the session on that proxy, the report applies to current.
// current is the proxy that now has that name, or nil if there is none that the principal may see.
//
// Errors: ErrUnknownLease (for the session), ErrProxyGone, ErrResult, ErrMayNotGrant, ctx's error.
func (l *Ledger) ReportSession(
	ctx context.Context, id string, proxy types.NamespacedName, current *fleet.Proxy, r Report,
) error {
	return l.report(ctx, r, func(now time.Time) (subject, error) {
		s := l.sessions.byName[sessionName(r.Principal, id)]
		if s == nil {
			return subject{}, ErrUnknownLease
		}
		if about, err := l.leases.subjectOf(s.leaseOn(proxy), r.Principal, now); err == nil {
			return about, nil
		}
		if current == nil || l.roster.known[current.LeaseKey()] == nil {
			return subject{}, ErrProxyGone
		}
		return subject{account: l.roster.account(current.LeaseKey()), lease: s.lastID, target: s.target}, nil
	})
}

// subject is the proxy and the lease that a report is about.
type subject struct {
	account *account
	// lease is the ID of the reported lease. It is empty for a report without a lease.
	lease string
	// target is the target of the reported lease. It is empty for a report without a lease.
	target string
}

// subjectOf returns the proxy and the target that a report on the lease id is about. The lease can
// be live, or ended but still remembered.
func (t *leaseTable) subjectOf(id, principal string, now time.Time) (subject, error) {
	if r := t.owned(id, principal); r != nil {
		return subject{account: r.account, lease: id, target: r.target}, nil
	}
	if a, left := t.ended.find(id, principal, now); a != nil {
		return subject{account: a, lease: id, target: left.target}, nil
	}
	return subject{}, ErrUnknownLease
}

// report applies r to the proxy and the lease that find returns. It calls find with l.mu held.
func (l *Ledger) report(ctx context.Context, r Report, find func(now time.Time) (subject, error)) error {
	if !r.Result.Valid() {
		return ErrResult
	}

	var started *Cooldown
	version, err := l.update(func(now time.Time) error {
		about, err := find(now)
		if err != nil {
			return err
		}

		l.reports[r.Result]++
		switch {
		case r.Result == ResultOK:
		case r.Exit != "" || about.account.rotates():
			l.leases.reportExit(r, about)
		default:
			started = l.roster.applyReport(r, about, now)
		}
		return nil
	})
	if err != nil || r.Result == ResultOK {
		return err
	}

	if started != nil {
		l.o.OnCooldown(*started)
	}
	return l.awaitStore(ctx, version, mayStayInMemory)
}
