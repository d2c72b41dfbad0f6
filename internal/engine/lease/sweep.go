package lease

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
)

const sweepInterval = time.Second

// Start lets time pass for those who wait: it ends what is over at the instant it is over while anybody waits, otherwise
// once a second, so that an unused ledger gives its memory back. Every other call brings the ledger up to date by itself.
// It blocks until ctx ends, then refuses those who wait with ErrMayNotGrant and returns nil.
//
// It also loads and writes the store. It fails if the store has an unknown format or another operator has taken it over.
func (l *Ledger) Start(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	if l.writer != nil {
		g.Go(func() error { return l.writer.run(ctx) })
	}
	l.keepTime(ctx)
	return g.Wait()
}

func (l *Ledger) keepTime(ctx context.Context) {
	timer := l.o.Clock.NewTimer(sweepInterval)
	defer timer.Stop()
	// A watcher of its own: what the other one has to tell is for the operations, at the very moment they begin.
	bell := l.o.Fleet.Watch()
	defer l.o.Fleet.Stop(bell)
	for {
		select {
		case <-ctx.Done():
			l.mu.Lock()
			defer l.mu.Unlock()
			l.waiters.dismiss(ErrMayNotGrant)
			return
		case <-timer.C():
		case <-l.waiters.wake:
		case <-bell.Ready():
			bell.Take()
		}
		next := l.sweep()
		if !timer.Stop() {
			// A clock of tests keeps what fired before, and would hold everything up when it fires again.
			select {
			case <-timer.C():
			default:
			}
		}
		timer.Reset(next)
	}
}

// sweep brings the ledger up to date and returns for how long nothing has to happen: no lease is shorter than that, so
// none begins and ends unseen.
func (l *Ledger) sweep() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.begin()
	next := now.Add(sweepInterval)
	if l.waiters.count == 0 {
		return sweepInterval
	}
	if r, ok := l.leases.live.first(); ok && r.expires.Before(next) {
		next = r.expires
	}
	if c, ok := l.cooldowns.byEnd.first(); ok && c.until.Before(next) {
		next = c.until
	}
	if until := l.roster.hold.until; !until.IsZero() && until.Before(next) {
		next = until
	}
	return next.Sub(now)
}

// NeedLeaderElection lets the manager run the sweep on every replica.
func (l *Ledger) NeedLeaderElection() bool { return false }
