package budgets

import (
	"context"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/manager"

	"github.com/egress-proxies/egress-proxies-operator/internal/engine/keeper"
)

// exitTimeout is how long an API server that hangs can delay the handover to the next leader.
const exitTimeout = 3 * time.Second

// ExitWriter returns a runnable that writes the amounts once more when a leader without a store
// stops, because its successor resumes from them. It runs only on the leader, so the manager stops it
// after the API has received its last report.
func (c *Controller) ExitWriter() manager.Runnable {
	return manager.RunnableFunc(func(ctx context.Context) error {
		select {
		case <-c.Synced:
		case <-ctx.Done():
			return nil
		}

		<-ctx.Done()
		if err := c.writeAtExit(context.WithoutCancel(ctx)); err != nil {
			c.Manager.GetLogger().WithName(loggerName).Error(err, "could not write the status of a Budget")
		}
		return nil
	})
}

func (c *Controller) writeAtExit(ctx context.Context) error {
	known := c.Book.Budgets()
	if known == nil || len(known.All) == 0 || c.Keeper.State() != keeper.NoStore || !c.Leading() {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, exitTimeout)
	defer cancel()

	all, err := c.list(ctx, c.Manager.GetAPIReader()) // The cache has stopped.
	if err != nil {
		return err
	}
	_, err = c.writeStatuses(ctx, all, c.coverages(all, nil), true)
	return err
}
