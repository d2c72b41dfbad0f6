package proxy

import (
	"context"
	"fmt"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/controller/rejection"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/message"
)

const (
	// apiTimeout is the timeout of one call to the API server. Writes ignore the cancellation of
	// the reconcile's context, so that a backend's result is still saved during a shutdown or a
	// loss of leadership.
	apiTimeout = 10 * time.Second
	// messageInterval is the minimum interval between status writes that change only condition
	// messages. Without it, a backend whose progress message changes on every poll would cause a
	// write per poll. For a running instance, the first such change is written immediately.
	messageInterval = time.Minute
)

// write patches the status if it has changed, but rate-limits changes that affect only condition
// messages. The patch uses optimistic locking, and a conflict is returned as an error that ends the
// reconcile. Events are emitted only after a successful write.
func (ps *pass) write(ctx context.Context) error {
	ps.summarize()
	if equality.Semantic.DeepEqual(ps.base.Status, ps.p.Status) {
		return nil
	}
	if !ps.onlyMessagesDiffer() {
		return ps.patchStatus(ctx)
	}

	if wait := messageInterval - ps.r.Clock.Since(ps.messageIntervalStart()); wait > 0 {
		ps.p.Status = *ps.base.Status.DeepCopy()
		ps.requeueNoLaterThan(wait)
		return nil
	}

	ps.r.memory.with(ps.key, func(e *proxyMemory) {
		e.messageWritten = ps.r.Clock.Now()
		if changed, failing := ps.removalFailureChanged(); changed && failing {
			e.removalFailureWritten = e.messageWritten
		}
	})
	return ps.patchStatus(ctx)
}

// removalFailureChanged reports whether the pending status update adds or removes a deletion error
// (changed), and whether the new status has such an error (failing).
func (ps *pass) removalFailureChanged() (changed, failing bool) {
	before := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned)
	now := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionProvisioned)
	return isRemovalFailing(before) != isRemovalFailing(now), isRemovalFailing(now)
}

// messageIntervalStart returns the time from which messageInterval is measured for a status update
// that changes only messages. The zero time means that the update is written immediately. The start
// depends on the kind of message:
//
//   - For a running instance, it is the last message-only write.
//   - For a new deletion error, it is the last message-only write that reported a new deletion error.
//   - For a backend's progress message, and for the API server's reason for a rejection, which can
//     change with every write, it is the last status write of any kind.
//   - A message that tells the user what to fix, or that a deletion error is resolved, is not delayed.
func (ps *pass) messageIntervalStart() (t time.Time) {
	c := meta.FindStatusCondition(ps.p.Status.Conditions, v1alpha1.ConditionProvisioned)
	switch {
	case c == nil:
		return time.Time{}
	case c.Status == metav1.ConditionTrue:
		return ps.r.memory.lastWrite(ps.key, true)
	}

	if changed, failing := ps.removalFailureChanged(); changed {
		if failing {
			ps.r.memory.with(ps.key, func(e *proxyMemory) { t = e.removalFailureWritten })
		}
		return t
	}

	switch c.Reason {
	case v1alpha1.ReasonProvisioning, v1alpha1.ReasonReplacing, v1alpha1.ReasonDeleting, v1alpha1.ReasonDraining,
		v1alpha1.ReasonWriteRejected:
		return ps.r.memory.lastWrite(ps.key, false)
	}
	return time.Time{}
}

// writeAndConfirm writes the status before a call that changes the instance, and returns a conflict
// if the Proxy is stale. If there is nothing to write, it checks this by reading the Proxy from the
// API server and comparing resourceVersions.
func (ps *pass) writeAndConfirm(ctx context.Context) error {
	ps.summarize()
	if !equality.Semantic.DeepEqual(ps.base.Status, ps.p.Status) {
		return ps.patchStatus(ctx)
	}

	live, err := ps.readLive(ctx)
	if err != nil {
		return err
	}
	if live.UID != ps.p.UID || live.ResourceVersion != ps.p.ResourceVersion {
		return conflict(ps.key.Name, "the object changed during this reconcile")
	}
	return nil
}

func (ps *pass) patchStatus(ctx context.Context) error {
	if ps.r.termIsOver() {
		return errTermOver
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), apiTimeout)
	defer cancel()

	before := ps.base
	patch, err := lockedPatch(statusOf(before), statusOf(ps.p))
	if err != nil {
		return err
	}

	_, err = inSpan(ctx, spanStatus, func(ctx context.Context) (struct{}, error) {
		return struct{}{}, ps.r.Client.Status().Patch(ctx, ps.p, patch)
	})
	ps.r.Overlap.Wrote(overlapObject(ps.p), err)
	if err := ps.reportWrite("writing the status", err); err != nil {
		return err
	}

	ps.r.memory.with(ps.key, func(e *proxyMemory) { e.written = ps.r.Clock.Now() })
	ps.afterWrite(ps.p)
	ps.countReplacement(before, ps.p)
	ps.emitEvents(ctx, before, ps.p)
	return nil
}

// afterWrite continues the reconcile with p, the Proxy that the API server returned from a write,
// and notes its resourceVersion.
func (ps *pass) afterWrite(p *v1alpha1.Proxy) {
	if p.ResourceVersion != ps.base.ResourceVersion { // a write that changes nothing causes no watch event
		ps.writtenVersions = append(ps.writtenVersions, p.ResourceVersion)
	}
	ps.reset(p)
}

// statusOf returns a Proxy with only the status and resourceVersion of p. This makes computing a
// status patch cheaper, because that copies, encodes and decodes both objects in full.
func statusOf(p *v1alpha1.Proxy) *v1alpha1.Proxy {
	return &v1alpha1.Proxy{ResourceVersion: p.ResourceVersion, Status: p.Status}
}

// lockedPatch returns a merge patch from before to after that fails if the object's resourceVersion
// has changed.
func lockedPatch(before, after *v1alpha1.Proxy) (client.Patch, error) {
	patch := client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
	data, err := patch.Data(after)
	return client.RawPatch(patch.Type(), data), err
}

// patchMeta applies change, which adds or removes the finalizer, and patches the Proxy with
// optimistic locking. what names the change in an error.
func (ps *pass) patchMeta(ctx context.Context, what string, change func(*v1alpha1.Proxy)) error {
	if ps.r.termIsOver() {
		return errTermOver
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), apiTimeout)
	defer cancel()

	// Patch a separate copy, so that the patch contains only metadata and the response does not
	// overwrite the pending status changes.
	target := ps.base.DeepCopy()
	change(target)
	patch := client.MergeFromWithOptions(ps.base, client.MergeFromWithOptimisticLock{})
	if err := ps.reportWrite(what, ps.r.Client.Patch(ctx, target, patch)); err != nil {
		return err
	}

	staged := ps.p.Status
	ps.afterWrite(target)
	ps.p.Status = staged
	return nil
}

// reportWrite passes the result of a write to rejection.Report, and returns err with what was written.
func (ps *pass) reportWrite(what string, err error) error {
	if err == nil {
		rejection.Report(ps.r.Events, "Proxy", ps.p, what, nil)
		return nil
	}
	rejection.Report(ps.r.Events, "Proxy", ps.p, what, message.Wrap(ps.secrets.Hide(err.Error()), err))
	return fmt.Errorf("%s: %w", what, err)
}

func (ps *pass) onlyMessagesDiffer() bool {
	a, b := ps.base.Status.DeepCopy(), ps.p.Status.DeepCopy()
	for _, s := range []*v1alpha1.ProxyStatus{a, b} {
		for i := range s.Conditions {
			s.Conditions[i].Message = ""
		}
	}
	return equality.Semantic.DeepEqual(a, b)
}

func conflict(name, why string) error {
	return apierrors.NewConflict(schema.GroupResource{Group: v1alpha1.Group, Resource: "proxies"},
		name, fmt.Errorf("%s", why))
}
