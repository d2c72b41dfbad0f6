package pool

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
)

// failedWrite is what a pool remembers of a failed write of a member or of its finalizer. The zero value
// says that the last write has succeeded.
type failedWrite struct {
	// rejected is set if the API server has rejected the write.
	rejected explanation
	// generation is the pool's generation at the write.
	generation int64
	// retryAt is the time before which only the status is written.
	retryAt time.Time
}

// noteWrite remembers the result of a write. reason is that of the conditions which report a rejection.
func (r *run) noteWrite(reason string, err error) {
	var failed failedWrite
	if err != nil && !apierrors.IsAlreadyExists(err) {
		failed = failedWrite{generation: r.pool.Generation, retryAt: r.Clock.Now().Add(retryDelay)}
	}
	if why := rejection.Message(err); why != "" {
		failed.rejected = explanation{reason, why}
	}
	r.remember(func(m *memory) { m.failed = failed })
}

// lastFailure returns the pool's last failed write.
func (r *run) lastFailure() (failed failedWrite) {
	r.remember(func(m *memory) { failed = m.failed })
	return failed
}

// awaitsRetry reports whether the pool has a rejection to report before it tries the write again.
func (r *run) awaitsRetry() bool {
	if r.pool == nil {
		return false
	}
	failed := r.lastFailure()
	return failed.isRejection() && r.Clock.Now().Before(failed.retryAt)
}

func (f failedWrite) isRejection() bool { return f.rejected != explanation{} }

// tryFirstWrite sends the first write of p as a dry run. A plan's status anticipates its writes and
// spends the rotation budget. If every retry of a rejected write began with that status, the conditions
// would change back and forth for as long as the rejection lasts.
//
// Later writes are not tried, because they can depend on earlier ones, as a creation does on the quota
// that a deletion frees.
func tryFirstWrite(ctx context.Context, c cluster, p plan) error {
	switch {
	case len(p.deletions) > 0:
		member := p.deletions[0].member
		if err := c.dryRunDelete(ctx, member); err != nil {
			return fmt.Errorf("deleting member %s: %w", member.Name, err)
		}
	case len(p.creations) > 0:
		if err := c.dryRun(ctx, p.creations[0].member.DeepCopy()); err != nil {
			return fmt.Errorf("creating a member: %w", err)
		}
	case len(p.updates) > 0:
		u := p.updates[0]
		if err := c.dryRunUpdate(ctx, u.from, u.to.DeepCopy()); err != nil {
			return fmt.Errorf("updating member %s: %w", u.from.Name, err)
		}
	}
	return nil
}
