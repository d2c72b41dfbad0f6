package proxy

import (
	"github.com/egress-proxies/egress-proxies-operator/api/v1alpha1"
)

// Recorder takes in what metrics show of passes. Its methods must not block.
type Recorder interface {
	// Pass is told of every pass: what it saw, one of ObservedStates, and how it ended, one of the Pass constants.
	Pass(seen, result string)
	// Failure is told of every failure that a pass has met at a backend, by the reason that the condition shows for it where it
	// keeps the instance from being provisioned.
	Failure(providerName, reason string)
	// Replacement is told of every instance that is withdrawn to be replaced, by one of the Cause constants.
	Replacement(providerName, cause string)
	// InstanceLost is told of every instance that went without the operator's doing.
	InstanceLost(providerName string)
}

// How passes end.
const (
	PassOK = "ok"
	// PassDropped: somebody wrote in between, so that nothing of it counts.
	PassDropped = "dropped"
	// PassError: the API server could not be read or written.
	PassError = "error"
)

// What instances are replaced for.
const (
	CauseSpec       = "spec"
	CauseAnnotation = "annotation"
	CauseUnhealthy  = "unhealthy"
	CauseStopped    = "stopped"
)

// seenExternal and seenNothing are what passes see that look at no instance, or did not get to that.
const (
	labelExternal = "external"
	labelNothing  = "nothing"
)

// ObservedStates returns all that a pass can have seen, as Recorder gets it.
func ObservedStates() []string {
	out := []string{labelExternal, labelNothing}
	for _, row := range rows() {
		out = append(out, row.observed.label())
	}
	return out
}

// label is the sight as the value of a label.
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

// observedLabel is what the pass has seen as the value of a label.
func (ps *pass) observedLabel() string {
	if !ps.p.Managed() && ps.p.Status.Instance == nil {
		return labelExternal
	}
	return ps.observed.label()
}

// replacementCause is why the instance in sight is replaced.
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

// countReplacement takes in what a successful write has changed.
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
