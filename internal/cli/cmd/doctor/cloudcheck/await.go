package cloudcheck

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	kube "sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

const (
	pollInterval = 250 * time.Millisecond
	// stuckFor is how long a fault must last to end a wait. A Secret that was just created can be
	// missing for a moment.
	stuckFor = 10 * time.Second
	// unreachableFor is how long the deletion waits for an API server that does not respond.
	unreachableFor = 30 * time.Second
)

// faults are the reasons of the Provisioned condition that time is unlikely to fix.
var faults = []string{
	v1alpha1.ReasonQuotaExceeded, v1alpha1.ReasonPermanentError, v1alpha1.ReasonConflict,
	v1alpha1.ReasonScopeMismatch, v1alpha1.ReasonCloudInitError,
	v1alpha1.ReasonAuthError, v1alpha1.ReasonOpenProxyRefused,
	v1alpha1.ReasonProviderNotConfigured, v1alpha1.ReasonProviderUnavailable, v1alpha1.ReasonWriteRejected,
}

// state is the result of one poll.
type state struct {
	done bool
	// text says what is being waited for, and is the error if the wait fails.
	text string
	// stuck ends the wait once it has lasted, and final ends it at once.
	stuck, final bool
}

// poll prints the text of the state when it changes.
func (t *trial) poll(ctx context.Context, patience time.Duration, look func() state) error {
	ticker := time.NewTicker(pollInterval)
	defer ticker.Stop()

	said, lastFine := "the operator has not seen the Proxy yet", time.Now()
	for {
		s := look()
		if !s.stuck {
			lastFine = time.Now()
		}

		switch {
		case s.done:
			return nil
		case ctx.Err() != nil:
			return fmt.Errorf("%w: %s", context.Cause(ctx), said)
		case s.final, time.Since(lastFine) > patience:
			return errors.New(s.text)
		case s.text != said && s.text != "":
			said = s.text
			t.note("  %s", said)
		}

		select {
		case <-ctx.Done():
		case <-ticker.C:
		}
	}
}

// await blocks until a condition of the Proxy is true.
func (t *trial) await(ctx context.Context, condition string) error {
	return t.poll(ctx, stuckFor, func() state {
		var p v1alpha1.Proxy
		switch err := t.Trial.Kube.Get(ctx, kube.ObjectKeyFromObject(t.proxy), &p); {
		case apierrors.IsNotFound(err), p.DeletionTimestamp != nil:
			return state{text: "the Proxy was deleted", final: true}
		case err != nil:
			return state{text: err.Error()} // The API server may be restarting.
		}

		before := t.proxy.Status.Instance
		t.proxy = &p
		provisioned := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionProvisioned)
		if before != nil && before.Ran && (p.Status.Instance == nil || p.Status.Instance.Attempt != before.Attempt) {
			return state{text: "the VM ended, and the operator began to replace it: " + whyNotReady(&p), final: true}
		}

		return state{
			done: meta.IsStatusConditionTrue(p.Status.Conditions, condition), text: whyNotReady(&p),
			stuck: provisioned != nil && slices.Contains(faults, provisioned.Reason),
		}
	})
}

// awaitDeletion deletes the Proxy and blocks until the operator has removed its finalizer, or the
// user leaves.
func (t *trial) awaitDeletion(ctx context.Context) error {
	accepted := false
	return t.poll(ctx, unreachableFor, func() state {
		var p v1alpha1.Proxy
		err := t.Trial.Kube.Get(ctx, kube.ObjectKeyFromObject(t.proxy), &p)
		if err == nil && !accepted {
			t.proxy.UID = p.UID // The response to the creation may have been lost.
			err = t.Trial.Kube.Delete(ctx, &p)
			if accepted = err == nil; accepted {
				t.note("Waiting for the cloud to confirm the deletion, which can take six minutes. The operator finishes it if you interrupt epx.")
			}
		}

		t.left = accepted && !apierrors.IsNotFound(err) && t.leaves()
		switch {
		case t.left:
			return state{done: true}
		case err != nil:
			return state{
				done:  apierrors.IsNotFound(err),
				text:  err.Error(),
				stuck: true,
				final: apierrors.IsForbidden(err),
			}
		case p.Status.Phase != v1alpha1.PhaseDeleting:
			return state{text: "the operator has not seen the deletion yet"}
		}
		return state{text: whyNotReady(&p)}
	})
}

func whyNotReady(p *v1alpha1.Proxy) string {
	if c := meta.FindStatusCondition(p.Status.Conditions, v1alpha1.ConditionReady); c != nil {
		return c.Reason + ": " + c.Message
	}
	return ""
}
