package proxy

import (
	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Recorder receives the reconciler's metrics. Its methods must not block.
type Recorder interface {
	// Pass is called after every reconcile. seen is one of ObservedStates, and result is PassOK,
	// PassDropped or PassError.
	Pass(seen, result string)
	// Failure is called for every failed backend call of a reconcile. reason is the reason that the
	// Provisioned condition shows when such a failure prevents provisioning.
	Failure(providerName, reason string)
	// Replacement is called when an instance is taken out of service to be replaced. cause is one
	// of the Cause constants.
	Replacement(providerName, cause string)
	// InstanceLost is called when an instance has disappeared without the operator deleting it.
	InstanceLost(providerName string)
}

// The results of a reconcile, as passed to Recorder.Pass.
const (
	PassOK = "ok"
	// PassDropped means that the reconcile was abandoned because the Proxy was changed or deleted
	// concurrently.
	PassDropped = "dropped"
	// PassError means that a read from or a write to the API server failed.
	PassError = "error"
)

// The reasons for replacing an instance, as passed to Recorder.Replacement.
const (
	CauseSpec       = "spec"
	CauseAnnotation = "annotation"
	CauseUnhealthy  = "unhealthy"
	CauseStopped    = "stopped"
)

// These metric label values are for reconciles that observe no instance: labelExternal for an
// External Proxy, and labelNothing for a reconcile that skipped the observation or ended before it.
const (
	labelExternal = "external"
	labelNothing  = "nothing"
)

// ObservedStates returns every value that Recorder.Pass can receive as its first argument.
func ObservedStates() []string {
	out := []string{labelExternal, labelNothing}
	for _, row := range rows() {
		out = append(out, row.observed.label())
	}
	return out
}

// label returns the metric label value for the state.
func (s observedState) label() string {
	switch s {
	case observedNoAttempt:
		return "no_attempt"
	case observedNotFound:
		return "not_found"
	case observedNotVisible:
		return "nothing_yet"
	case observedProvisioning:
		return "provisioning"
	case observedRunning:
		return "running"
	case observedDrifted:
		return "drifted"
	case observedStopped:
		return "stopped"
	case observedDeleting:
		return "deleting"
	case observedFailedWithResources:
		return "failed_left"
	case observedFailedNoResources:
		return "failed_clean"
	case observedUnknown:
		return "unknown"
	case observedOlderAttempt:
		return "older_attempt"
	case observedNewerAttempt:
		return "newer_attempt"
	case observedConflict:
		return "conflict"
	case observedConflictUnconfirmed:
		return "conflict_early"
	case observedError:
		return "error"
	}
	return labelNothing
}

// observedLabel returns the metric label value for the instance state that this reconcile observed.
func (ps *pass) observedLabel() string {
	if !ps.p.Managed() && ps.p.Status.Instance == nil {
		return labelExternal
	}
	return ps.observed.label()
}

// replacementCause returns the Cause constant that describes why the observed instance is being
// replaced.
func (ps *pass) replacementCause() string {
	switch {
	case ps.replaceRequested():
		return CauseAnnotation
	case ps.observed == observedDrifted:
		return CauseSpec
	case ps.observed == observedRunning:
		return CauseUnhealthy
	}
	return CauseStopped
}

// countReplacement counts a replacement in the metrics if the status write from before to after
// started one.
func (ps *pass) countReplacement(before, after *v1alpha1.Proxy) {
	if before.Status.DrainingSince == nil && after.Status.DrainingSince != nil {
		ps.metrics().Replacement(ps.handle.Name, ps.replacementCause())
	}
}

func (ps *pass) metrics() Recorder {
	if ps.r.Metrics == nil {
		return noopRecorder{}
	}
	return ps.r.Metrics
}

type noopRecorder struct{}

func (noopRecorder) Pass(string, string)        {}
func (noopRecorder) Failure(string, string)     {}
func (noopRecorder) Replacement(string, string) {}
func (noopRecorder) InstanceLost(string)        {}
