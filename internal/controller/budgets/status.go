package budgets

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/overlap"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
	"github.com/egress-proxies/egress-proxies-operator/internal/engine/budgetstatus"
)

const (
	// pollInterval is how often the Book is read while there are Budgets.
	pollInterval = time.Second
	// Amounts alone are written after amountInterval, or after timePerBudget for each Budget if
	// that is longer. Without a store, a crash forgets that much, as the docs state.
	amountInterval, timePerBudget = 5 * time.Second, 200 * time.Millisecond
	// retryDelay follows a pass that could not write every status.
	retryDelay = 10 * time.Second
	// writeTimeout keeps an API server that hangs from stopping all later passes.
	writeTimeout = 30 * time.Second
	// writers is how many statuses are written at the same time.
	writers = 8
)

// keepStatus has no timer while there are no Budgets.
func (c *Controller) keepStatus(ctx context.Context, objects client.Reader, changed <-chan struct{}) error {
	for _, ready := range []<-chan struct{}{c.Manager.Elected(), c.Synced} {
		select {
		case <-ready:
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	for {
		if err := c.follow(ctx, objects, changed); err != nil {
			return err
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// follow writes the statuses until there are no Budgets.
func (c *Controller) follow(ctx context.Context, objects client.Reader, changed <-chan struct{}) error {
	proxies := c.Fleet.Watch()
	defer c.Fleet.Stop(proxies)

	var known map[revision]budgetstatus.Coverage
	var amountsWritten time.Time
	for {
		all, err := c.list(ctx, objects)
		if err != nil || len(all) == 0 {
			return err
		}
		if len(proxies.Take()) > 0 {
			known = nil
		}

		known = c.coverages(all, known)
		amountsDue := c.Clock.Since(amountsWritten) >= max(amountInterval, time.Duration(len(all))*timePerBudget)
		wrote, err := c.writeStatuses(ctx, all, known, amountsDue)
		if wrote && amountsDue {
			amountsWritten = c.Clock.Now()
		}

		wait := pollInterval
		if err != nil && ctx.Err() == nil {
			wait = retryDelay
			c.Manager.GetLogger().WithName(loggerName).Error(err, "could not write the status of a Budget")
		}

		// Helm gives up as soon as it sees Stalled, so the release that adds the missing price must
		// not wait for the next poll.
		var cure <-chan struct{}
		if err == nil && slices.ContainsFunc(all, isStalled) {
			cure = proxies.Ready()
		}

		select {
		case <-changed:
		case <-cure:
		case <-c.Clock.After(wait):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func isStalled(b v1alpha1.Budget) bool {
	return meta.IsStatusConditionTrue(b.Status.Conditions, v1alpha1.ConditionStalled)
}

// revision identifies one spec of one Budget.
type revision struct {
	uid        types.UID
	generation int64
}

func revisionOf(b *v1alpha1.Budget) revision { return revision{b.UID, b.Generation} }

// coverages searches the fleet only for the Budgets that are not in known.
func (c *Controller) coverages(
	all []v1alpha1.Budget, known map[revision]budgetstatus.Coverage,
) map[revision]budgetstatus.Coverage {
	next := make(map[revision]budgetstatus.Coverage, len(all))
	for i := range all {
		covered, found := known[revisionOf(&all[i])]
		if !found {
			covered = budgetstatus.CoverageOf(budgetstatus.SpecOf(&all[i]), c.Fleet)
		}
		next[revisionOf(&all[i])] = covered
	}
	return next
}

// writeStatuses goes on after a failed write, and returns the first error.
func (c *Controller) writeStatuses(
	ctx context.Context, all []v1alpha1.Budget, covered map[revision]budgetstatus.Coverage, amountsDue bool,
) (wrote bool, _ error) {
	var writes errgroup.Group
	writes.SetLimit(writers)
	for i := range all {
		b := &all[i]
		f := budgetstatus.Facts{
			Spec:       budgetstatus.SpecOf(b),
			Coverage:   covered[revisionOf(b)],
			Storage:    c.Keeper.State(),
			AmountsDue: amountsDue,
			Now:        c.Clock.Now(),
		}
		budgetstatus.Resume(c.Book, b, f.Now) // keepBook may not have seen the last leader's last write yet.
		if account, loaded := c.Book.Status(f.Spec, f.Now); loaded {
			f.Account = &account
		}

		if p := budgetstatus.Decide(b, f); p != nil && c.Leading() && c.Overlap.WaitIfContested(overlapObject(b)) == 0 {
			wrote = true
			writes.Go(func() error { return c.apply(ctx, b, p) })
		}
	}
	return wrote, writes.Wait()
}

func overlapObject(b *v1alpha1.Budget) overlap.Object {
	return overlap.ObjectOf(v1alpha1.KindBudget, b, &b.Status)
}

// apply does nothing if the Budget has changed since b, so a stale cache cannot repeat an Event.
func (c *Controller) apply(ctx context.Context, b *v1alpha1.Budget, p *budgetstatus.Plan) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()

	patch, err := json.Marshal([]map[string]any{
		{"op": "replace", "path": "/metadata/resourceVersion", "value": b.ResourceVersion},
		{"op": "add", "path": "/status", "value": p.Status},
	})
	if err != nil {
		return err
	}

	saved := &v1alpha1.Budget{Namespace: b.Namespace, Name: b.Name, UID: b.UID}
	err = c.Manager.GetClient().Status().Patch(ctx, saved, client.RawPatch(types.JSONPatchType, patch))
	c.Overlap.Wrote(overlapObject(saved), err)
	rejection.Report(c.Events, v1alpha1.KindBudget, b, "writing the status", err)
	if apierrors.IsConflict(err) || apierrors.IsNotFound(err) {
		return nil // the event of the other write causes another pass
	}

	c.Book.StatusWritten(string(b.UID)) // A write that has timed out may have taken effect too.
	if err != nil {
		return fmt.Errorf("%s/%s: %w", b.Namespace, b.Name, err)
	}

	saved.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindBudget))
	for _, w := range p.Warnings {
		c.Events.Eventf(saved, nil, corev1.EventTypeWarning, w.Reason, "Reconcile", "%s", w.Note)
	}
	return nil
}
