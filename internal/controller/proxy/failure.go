package proxy

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
	"github.com/egress-proxies/egress-proxies-operator/internal/platform/backoff"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider"
	"github.com/egress-proxies/egress-proxies-operator/internal/provider/instrument"
)

// In status.latch.revision, replaceSeparator precedes the hash of a pending replace annotation.
const replaceSeparator = "/"

// permanentRetryLimit is the longest backoff of any class of error.
const permanentRetryLimit = 6 * time.Hour

// unconfirmedMessage is shown when the user has changed something after a failed creation, but the
// retry must wait until the failed attempt is confirmed to have left no instance.
const unconfirmedMessage = "waiting to confirm that the previous attempt left no instance behind; creation will then be retried automatically"

// failure is a classified provider error: the reason and message for the condition, and the backoff
// for the retry.
type failure struct {
	reason, message string
	delay           backoff.Doubling
	// backendDelay is true if the backend itself specified the retry delay, for example with
	// Retry-After.
	backendDelay bool
	// breakerOpen is true if the backend's circuit breaker is open. The breaker then blocks calls
	// until it closes, so the reconciler does not need to enforce the delay.
	breakerOpen bool
}

// failureOf maps the class of a provider error to a condition reason and a backoff, and counts the
// failure in the metrics. It is the only place with this mapping.
func (ps *pass) failureOf(err error) failure {
	f := failure{message: provider.Cause(err)}
	switch provider.Class(err) {
	case provider.ErrQuotaExceeded:
		f.reason = v1alpha1.ReasonQuotaExceeded
		f.delay = backoff.Doubling{First: ps.r.Intervals.QuotaRetry, Limit: ps.r.Intervals.QuotaRetry}
	case provider.ErrPermanent:
		f.reason = v1alpha1.ReasonPermanentError
		f.delay = backoff.Doubling{First: 10 * time.Minute, Limit: permanentRetryLimit}
	case provider.ErrConflict:
		f.reason = v1alpha1.ReasonConflict
		f.delay = backoff.Doubling{First: 10 * time.Minute, Limit: permanentRetryLimit}
	case provider.ErrDenied:
		f.reason = v1alpha1.ReasonProviderUnavailable
		f.delay = backoff.Doubling{First: time.Minute, Limit: 15 * time.Minute}
	default:
		f.reason = v1alpha1.ReasonProvisioning
		f.delay = backoff.Doubling{First: time.Second, Limit: 5 * time.Minute}
	}

	switch r := provider.Reason(err); r {
	case provider.ReasonScopeMismatch, provider.ReasonOpenProxyRefused:
		f.reason = r
	case provider.ReasonUnreachable:
		f.reason = v1alpha1.ReasonProviderUnavailable
	}

	if after := provider.RetryAfter(err); after > 0 {
		// Add a ninth, so that the jitter of up to -10% never makes the delay shorter than the
		// backend requested.
		after = min(after, time.Hour)
		f.delay.First = after + after/9 + time.Millisecond
		f.delay.Limit, f.breakerOpen = f.delay.First, instrument.IsShut(err)
		f.backendDelay = !f.breakerOpen
	}

	ps.metrics().Failure(ps.handle.Name, f.reason)
	return f
}

// recordFailure stages a failed creation in the Provisioned condition and in status.latch, which
// delays the next attempt. It returns that delay.
func (ps *pass) recordFailure(err error) (wait time.Duration) {
	f := ps.failureOf(err)
	recorded := ptr.Deref(ps.p.Status.Latch, v1alpha1.Latch{})
	wait = ps.r.jitter(f.delay.After(int(recorded.Attempts)))
	if f.backendDelay {
		ps.r.memory.startCooldown(ps.key, ps.r.Clock.Now().Add(wait))
	}
	ps.r.memory.with(ps.key, func(e *proxyMemory) { e.failedAsync = ps.failedAsync })
	recorded.Reason, recorded.SpecMark, recorded.Revision = f.reason, ps.want.specHash, ps.inputsRevision()
	recorded.Attempts++
	recorded.NextRetryTime = new(metav1.NewMicroTime(ps.now().Add(wait)))
	ps.p.Status.Latch = &recorded
	ps.setProvisioned(metav1.ConditionFalse, f.reason, f.message)
	return wait
}

// noFailureRecorded reports whether the status has no failure for the current attempt yet. It
// checks status.latch.nextRetryTime, which is cleared when an attempt starts.
func (ps *pass) noFailureRecorded() bool {
	l := ps.p.Status.Latch
	return l == nil || l.NextRetryTime == nil
}

// creationBackoffLeft reports whether a failed creation still delays the next attempt, and for how
// long. A change to the spec, to a Secret that it references, or to the provider's configuration
// ends the backoff immediately.
func (ps *pass) creationBackoffLeft() (left time.Duration, waiting bool) {
	l := ps.p.Status.Latch
	if l == nil || l.NextRetryTime == nil {
		return 0, false
	}
	if ps.inputsChanged() || ps.breakerControlsRetry(l) {
		return 0, false
	}
	left = l.NextRetryTime.Sub(ps.r.Clock.Now())
	return left, left > 0
}

// breakerControlsRetry reports whether the backend's circuit breaker, rather than the backoff in
// the status, decides when a failed creation is retried. An open breaker rejects the next attempt
// anyway, and once it closes there is no reason to wait. A creation that failed after the backend
// had accepted it does not open the breaker, so its backoff still applies.
func (ps *pass) breakerControlsRetry(l *v1alpha1.Latch) (yes bool) {
	if l.Reason != v1alpha1.ReasonProviderUnavailable || !instrument.HasGate(ps.handle.Provider) {
		return false
	}
	ps.r.memory.with(ps.key, func(e *proxyMemory) { yes = !e.failedAsync })
	return yes
}

// unavailable ends a reconcile that could not request an instance because the backend is
// unavailable. No creation was attempted, so no failure is recorded in status.latch.
func (ps *pass) unavailable(err error) outcome {
	f := ps.failureOf(err)
	ps.setProvisioned(metav1.ConditionFalse, f.reason, f.message)
	return report(func() ctrl.Result { return ps.retryWithBackoff(f) })
}

// inputsChanged reports whether the spec, a referenced Secret or the provider's configuration has
// changed since the failure in status.latch, or whether the user has set a new value of the replace
// annotation.
func (ps *pass) inputsChanged() bool {
	l := ps.p.Status.Latch
	c := meta.FindStatusCondition(ps.base.Status.Conditions, v1alpha1.ConditionProvisioned)
	revision := l.Revision
	if !ps.replaceRequested() {
		// removing the replace annotation does not count as a change
		revision, _, _ = strings.Cut(revision, replaceSeparator)
	}
	return c == nil || c.ObservedGeneration != ps.p.Generation ||
		l.SpecMark != ps.want.specHash || revision != ps.inputsRevision()
}

// endCreationBackoff ends the backoff of a failed creation after its inputs have changed. The next
// attempt then waits only for confirmation that the failed attempt left no instance.
func (ps *pass) endCreationBackoff() {
	l := ps.p.Status.Latch
	l.SpecMark, l.Revision, l.NextRetryTime = ps.want.specHash, ps.inputsRevision(), new(ps.now())
	ps.setProvisioned(metav1.ConditionFalse, v1alpha1.ReasonProvisioning, unconfirmedMessage)
}

// inputsRevision identifies the inputs of a creation that the spec hash does not cover: the
// provider's configuration, credentials that can be rotated in place, and a replace annotation that
// no attempt has handled yet.
func (ps *pass) inputsRevision() string {
	revision := ps.handle.Revision
	if ps.creds != nil {
		revision += "." + ps.creds.Revision
	}

	if ps.replaceRequested() {
		sum := sha256.Sum256([]byte(ps.replaceValue()))
		revision += replaceSeparator + hex.EncodeToString(sum[:8])
	}
	return revision
}

func quotaError(name string, err error) error {
	return provider.Wrap(provider.ErrQuotaExceeded, "plan", name, "", err)
}
