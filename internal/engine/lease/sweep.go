package lease

import (
	"context"
	"time"

	"golang.org/x/sync/errgroup"
)

const sweepInterval = time.Second

// Start expires leases and cooldowns in the background. While any request waits, it does so at the
// exact time of each expiry. Otherwise it does so once a second, so that an unused ledger frees its
// memory. Every other method brings the ledger up to date by itself. Start blocks until ctx ends,
// then refuses the waiting requests with ErrMayNotGrant and returns nil.
//
// Start also loads and writes the store. It fails if the store has an unknown format or another
// operator has taken it over.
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

	// This loop needs its own watcher of the fleet. The roster has a watcher too, but its notifications
	// must be left for the ledger's operations, each of which reads them when it begins.
	watcher := l.o.Fleet.Watch()
	defer l.o.Fleet.Stop(watcher)

	for {
		select {
		case <-ctx.Done():
			l.mu.Lock()
			defer l.mu.Unlock()
			l.waiters.dismiss(ErrMayNotGrant)
			return
		case <-timer.C():
		case <-l.waiters.wake:
		case <-watcher.Ready():
			watcher.Take()
		}

		next := l.sweep()
		if !timer.Stop() {
			// Drain the timer. A fake clock in tests keeps a value that fired earlier, and would
			// block when the timer fires again.
			select {
			case <-timer.C():
			default:
			}
		}
		timer.Reset(next)
	}
}

// sweep brings the ledger up to date, and returns the time until the next sweep is needed. No lease
// is shorter than that time, so no lease begins and ends between two sweeps.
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

// NeedLeaderElection is false, so that the manager runs Start, which expires leases and cooldowns,
// on every replica.
func (l *Ledger) NeedLeaderElection() bool { return false }
