package cli

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/cli/standalone"
)

// waiting holds the flags of a command that waits for its effect.
type waiting struct {
	no      bool
	timeout time.Duration
}

func (w *waiting) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&w.no, "no-wait", false, "return without waiting for the result")
	cmd.Flags().DurationVar(&w.timeout, "timeout", 10*time.Minute, "how long to wait; the operator continues afterwards")
}

// progress is the result of one poll.
type progress struct {
	done bool
	// text says what is being waited for.
	text string
	// stuck says that the operator reports a fault that time is unlikely to fix.
	stuck bool
}

const (
	// stuckFor is how long a fault must last to end the wait. A Secret that was just created can be missing for a moment.
	stuckFor = 10 * time.Second
	// notePause is the least time between two lines of progress.
	notePause = time.Second
)

// await polls until poll is done, and prints its text when that changes. It survives a restart of the API server.
func (a *app) await(ctx context.Context, timeout time.Duration, poll func(context.Context) (progress, error)) error {
	start, lastFine := time.Now(), time.Now()
	said, saidAt := "", start
	dir, up, _ := a.local()
	for pause := 50 * time.Millisecond; ; pause = min(pause+pause/8, time.Second) {
		p, err := poll(ctx)
		var status apierrors.APIStatus
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case err == nil && p.done:
			return nil
		case errors.As(err, &status) && status.Status().Code < 429, errors.As(err, new(*exitError)):
			return err
		case err != nil:
			p = progress{text: err.Error(), stuck: true}
		}
		if !p.stuck {
			lastFine = time.Now()
		} else if up != nil && stopped(dir) {
			return unreachablef("epx up has stopped, so nothing changes until you run %s up", a.self())
		}
		if time.Since(lastFine) > stuckFor {
			if err != nil {
				return fmt.Errorf("%s\nThe result is unknown. Run %s doctor for more.", p.text, a.self())
			}
			return fmt.Errorf("%s\nThe operator keeps trying. Run %s doctor for more.", p.text, a.self())
		}
		if time.Since(start) > timeout {
			return fmt.Errorf("not finished after %s (--timeout): %s", timeout, p.text)
		}
		if p.text != said && time.Since(saidAt) > notePause {
			said, saidAt = p.text, time.Now()
			fmt.Fprintf(a.notes, "  %s\n", printable(said, ""))
		}
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

func stopped(dir standalone.Dir) bool {
	_, err := dir.Running()
	return errors.Is(err, standalone.ErrNotRunning)
}

// awaitPool waits until a pool has its desired members, all Ready and up to date, and prints the result.
func (a *app) awaitPool(cmd *cobra.Command, c kube.Client, pool *v1alpha1.ProxyPool, w waiting, did string) error {
	if !w.no {
		fmt.Fprintf(a.notes, "%s the pool %s. Waiting for its members.\n", did, pool.Name)
		err := a.await(cmd.Context(), w.timeout, func(ctx context.Context) (progress, error) {
			err := c.Get(ctx, kube.ObjectKeyFromObject(pool), pool)
			if err == nil && pool.DeletionTimestamp != nil {
				err = notFoundf("the pool %s is being deleted", pool.Name)
			}
			return explainProxies(ctx, c, poolProgress(pool), pool.Namespace, kube.MatchingLabels{v1alpha1.LabelPool: pool.Name}), err
		})
		if err != nil {
			return a.withBillingNotice(cmd.Context(), c, pool, err)
		}
	}
	pool.SetGroupVersionKind(v1alpha1.GroupVersion().WithKind(v1alpha1.KindProxyPool))
	pool.ManagedFields = nil
	return a.print(cmd.OutOrStdout(), pool, func() {
		if w.no {
			fmt.Fprintf(cmd.OutOrStdout(), "%s the pool %s.\n", did, pool.Name)
		} else {
			fmt.Fprintf(cmd.OutOrStdout(), "The pool %s has %s.\n", pool.Name, counted(int(pool.Status.ReadyReplicas), "ready proxy", "ready proxies"))
		}
	})
}

func poolProgress(pool *v1alpha1.ProxyPool) progress {
	s := &pool.Status
	if s.ObservedGeneration < pool.Generation {
		return progress{text: "the operator has not seen the change yet"}
	}
	p := progress{text: fmt.Sprintf("%d of %d members are ready, and %d are up to date", s.ReadyReplicas, s.DesiredReplicas, s.UpdatedReplicas)}
	if c := poolFault(pool); c != nil {
		p.text += ": " + c.Message
		// Members on a VM fail their probes until they have booted, so that alone does not end the wait.
		p.stuck = c.Reason != v1alpha1.PoolReasonMembersFailing && c.Reason != v1alpha1.PoolReasonDeletionBacklog
	} else if f := retriedFailure(pool); f != nil {
		p.text += "; an earlier member failed: " + f.Reason + ": " + f.Message
	}
	p.done = s.ReadyReplicas == s.DesiredReplicas && s.Replicas == s.DesiredReplicas && s.UpdatedReplicas == s.DesiredReplicas
	return p
}

// retriedFailure returns the last failure of a placement whose new members are starting, unless it was only a quota.
func retriedFailure(pool *v1alpha1.ProxyPool) *v1alpha1.PlacementFailure {
	for _, p := range pool.Status.Placements {
		if p.Failure != nil && p.Failure.Reason != v1alpha1.ReasonQuotaExceeded && p.ReadyReplicas < p.Replicas {
			return p.Failure
		}
	}
	return nil
}

// poolFault returns the condition that says why a pool is not Ready or not up to date, unless it only needs time.
func poolFault(pool *v1alpha1.ProxyPool) *metav1.Condition {
	for _, kind := range []string{v1alpha1.ConditionReady, v1alpha1.ConditionUpToDate} {
		c := meta.FindStatusCondition(pool.Status.Conditions, kind)
		if c != nil && c.Status == metav1.ConditionFalse && c.Reason != v1alpha1.PoolReasonStarting && c.Reason != v1alpha1.PoolReasonRollingOut &&
			c.Reason != v1alpha1.PoolReasonScaledToZero {
			return c
		}
	}
	return nil
}

// poolProblem returns what holds a pool back, or "".
func poolProblem(pool *v1alpha1.ProxyPool) string {
	if c := poolFault(pool); c != nil {
		return c.Message
	}
	if c := meta.FindStatusCondition(pool.Status.Conditions, v1alpha1.ConditionRotationBlocked); c != nil && c.Status == metav1.ConditionTrue {
		return c.Message
	}
	// While the pool tries a placement again, its conditions only say that members are starting.
	for _, p := range pool.Status.Placements {
		if p.Failure != nil && pool.Status.ReadyReplicas < pool.Status.DesiredReplicas {
			return "an earlier member failed: " + p.Failure.Reason + ": " + p.Failure.Message
		}
	}
	return ""
}

// whyNotReady returns the reason and message of a Proxy's Ready condition.
func whyNotReady(p *v1alpha1.Proxy) string {
	c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady)
	if c == nil {
		return "the operator has not seen it yet"
	}
	return c.Reason + ": " + c.Message
}

func deleting(done bool, left []v1alpha1.Proxy) progress {
	p := progress{done: done, text: counted(len(left), "proxy is", "proxies are") + " left"}
	if len(left) > 0 && left[0].Status.Phase == v1alpha1.PhaseDeleting {
		p.text += fmt.Sprintf(" (%s: %s)", left[0].Name, whyNotReady(&left[0]))
	}
	return p
}
