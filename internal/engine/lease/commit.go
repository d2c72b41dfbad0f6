package lease

import (
	"context"
	"errors"
	"time"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/fleet"
)

// durability says whether a change may be acknowledged while the store cannot be reached.
type durability uint8

const (
	mayStayInMemory durability = iota
	// mustBeStored is for changes that the next leader must know of, because it could otherwise
	// exceed a proxy's cap.
	mustBeStored
)

// durabilityOn returns whether a lease on p must be stored before it is acknowledged, which is so
// if p has a cap.
func durabilityOn(p *fleet.Proxy) durability {
	if p.Cap > 0 {
		return mustBeStored
	}
	return mayStayInMemory
}

// awaitStore blocks until the store has saved every change up to version, or until the store turns
// out to be unreachable. l.mu must not be held.
//
// Errors: ErrStoreUnavailable (only for mustBeStored), ErrMayNotGrant, ctx's error.
func (l *Ledger) awaitStore(ctx context.Context, version uint64, need durability) error {
	if l.writer == nil {
		return nil
	}

	for {
		l.mu.Lock()
		progress, err := l.journal.progressToward(version, l.o.MayGrant)
		l.mu.Unlock()
		switch {
		case errors.Is(err, ErrStoreUnavailable) && need == mayStayInMemory:
			return nil
		case progress == nil:
			return err
		case ctx.Err() != nil:
			return ctx.Err()
		}

		select {
		case <-progress:
		case <-ctx.Done():
		}
	}
}

// commit applies change with update, and then waits for the store with awaitStore. It is for a
// change that may stay in memory if the store is unreachable.
func (l *Ledger) commit(ctx context.Context, change func(now time.Time) error) error {
	version, err := l.update(change)
	if err != nil {
		return err
	}
	return l.awaitStore(ctx, version, mayStayInMemory)
}
