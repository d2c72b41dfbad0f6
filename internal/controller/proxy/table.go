package proxy

import "github.com/egress-proxies/egress-proxies-operator/internal/provider"

// observedState classifies what a reconcile found at the backend under the instance ID in the
// Proxy's status.
type observedState string

const (
	observedNoAttempt           observedState = "No attempt in the status"
	observedNotFound            observedState = "NotFound"
	observedNotVisible          observedState = "Provisioning, not yet visible"
	observedProvisioning        observedState = "Provisioning"
	observedRunning             observedState = "Running, up to date"
	observedDrifted             observedState = "Running, drifted or replacement requested"
	observedStopped             observedState = "Stopped or Terminated"
	observedDeleting            observedState = "Deleting"
	observedFailedWithResources observedState = "Failed, resources remain"
	observedFailedNoResources   observedState = "Failed, no resources remain"
	observedUnknown             observedState = "Unknown"
	observedOlderAttempt        observedState = "Older attempt"
	observedNewerAttempt        observedState = "Newer attempt"
	observedConflict            observedState = "Conflict"
	// observedConflictUnconfirmed means that a foreign instance has the ID, but the operator's own
	// Create call may still take effect.
	observedConflictUnconfirmed observedState = "Conflict, own instance may still appear"
	observedError               observedState = "Error"
)

// progressMessage is the condition message for an instance that is being created or deleted.
func (s observedState) progressMessage() string {
	if s == observedNotVisible {
		return "waiting for the requested instance to appear at the backend"
	}
	if s == observedDeleting {
		return "waiting for the backend to finish deleting the instance"
	}
	return "waiting for the instance to start"
}

// step is the action that a reconcile takes in response to an observedState.
type step string

const (
	// stepCreateNext plans a new instance, writes its ID and the next attempt number to the status,
	// and calls Create.
	stepCreateNext step = "record the next attempt, create"
	// stepRepeatCreate writes a new requestedAt and repeats the current attempt's Create call, once
	// for each call whose result was lost.
	stepRepeatCreate step = "update requestedAt, repeat the create call once"
	// stepPoll polls a starting instance, and treats it as failed once the provisioning timeout has
	// passed.
	stepPoll step = "poll; after the provisioning timeout, treat as failed"
	// stepAwait polls the instance without a timeout.
	stepAwait step = "poll"
	// stepPublish writes a running instance's address to the status, and replaces the instance only
	// if it has been Unhealthy for too long.
	stepPublish step = "publish the address; replace if Unhealthy for too long"
	// stepDelete deletes the observed instance by its unique backend identity.
	stepDelete step = "delete"
	// stepGiveUp deletes a failed instance that never ran. An instance that has run is handled as
	// in stepReplaceDead, because a backend may reboot or evict all instances at once.
	stepGiveUp step = "delete; if it ever ran, treat as stopped"
	// stepReplace checks that a new instance can be created, waits for a replacement slot, and then
	// drains and deletes the old instance.
	stepReplace step = "plan, take a rollout slot, drain, delete"
	// stepReplaceDead waits for a replacement slot and deletes the dead instance. It backs off
	// first if instances keep failing early. Mere leftovers of an instance need no slot.
	stepReplaceDead step = "back off after early failures, take a recovery slot, delete"
	// stepReportOnly leaves the instance alone, reports the problem in the status, and checks again
	// later.
	stepReportOnly step = "report only"
	// stepRetryLater waits for the backoff of a failed creation, and then continues with stepCreateNext.
	stepRetryLater step = "back off, then record the next attempt"
	// stepAdopt rereads the Proxy from the API server, and adopts the instance if its attempt is
	// still newer than the attempt in the status. Otherwise the cache was stale, and the reconcile
	// is abandoned.
	stepAdopt step = "reread the Proxy; adopt the instance if still newer"
	// stepRemoveFinalizer removes the finalizer if a fresh list from the provider shows no other
	// instance of the Proxy.
	stepRemoveFinalizer step = "remove the finalizer"
)

// row is one row of the state table: an observed state, the step for an active Proxy, and the step
// for a Proxy that is being deleted.
type row struct {
	observed observedState
	active   step
	deleting step
}

// rows returns the state table, which maps each observed state of the instance to the reconciler's
// next step.
//
// A wrong row can leak an instance, create a duplicate, or leave a Proxy stuck. Any change must
// preserve the following invariants, each of which is guarded by the tests named with it:
//
//   - The attempt is written to the status before Create is called, so a crash never loses track of
//     an instance (TestFirstCreationWritesTheAttemptToTheStatusBeforeTheCall).
//   - A new attempt starts only when the previous attempt is confirmed to have left nothing. An
//     instance that is not visible yet may still appear, so its Create is repeated under the same
//     attempt (TestALostAnswerIsResumedOnceUnderTheSameAttempt,
//     TestACreationThatArrivesLateMakesNoSecondInstance).
//   - A stale copy of the Proxy never causes a Create or a Delete
//     (TestAStaleCacheNeverCreatesNorDeletes,
//     TestAReconcileDeletesNothingIfTheProxyIsEditedDuringIt). Deleting the instance of a deleted
//     Proxy needs no such check, because a deletionTimestamp is never removed.
//   - The finalizer is removed only when the instance is confirmed to be gone and a fresh list shows no
//     other instance of the Proxy. An error confirms nothing (TestDeletionReleasesOnlyWhenNothingIsLeft,
//     TestADeletionIsNotReleasedByAnError, TestReleaseWaitsForAnotherInstanceOfTheSameUID). Only the
//     skip-cleanup annotation overrides this.
//   - A foreign instance is never changed or deleted (TestAForeignInstanceUnderTheIDIsLeftAlone).
//   - If the current instance is in an unknown state, it is deleted only with its Proxy
//     (TestAnUnknownStateIsHeldAndNeverDestroyed).
//   - An instance of an older attempt is deleted, and an instance of a newer attempt is adopted
//     (TestAnOlderAttemptWithTheRecordedIDIsDeletedAndANewerIsAdopted).
//   - Once faults stop, an active Proxy converges to exactly one instance, and a deleted Proxy to
//     none (TestACrashAtEachCallConverges).
//
// In test/crash, TestMatrix, TestInterleavings and TestAnything check the table as a whole with crashes,
// two concurrent operators and random faults. docs/reference/guarantees.md states these rules for users.
func rows() []row {
	return []row{
		{observedNoAttempt, stepCreateNext, stepRemoveFinalizer},
		{observedNotFound, stepCreateNext, stepRemoveFinalizer},
		{observedNotVisible, stepRepeatCreate, stepAwait},
		{observedProvisioning, stepPoll, stepDelete},
		{observedRunning, stepPublish, stepDelete},
		{observedDrifted, stepReplace, stepDelete},
		{observedStopped, stepReplaceDead, stepDelete},
		{observedDeleting, stepAwait, stepAwait},
		{observedFailedWithResources, stepGiveUp, stepDelete},
		{observedFailedNoResources, stepRetryLater, stepRemoveFinalizer},
		{observedUnknown, stepReportOnly, stepDelete},
		{observedOlderAttempt, stepDelete, stepDelete},
		{observedNewerAttempt, stepAdopt, stepDelete},
		{observedConflict, stepReportOnly, stepRemoveFinalizer},
		{observedConflictUnconfirmed, stepReportOnly, stepAwait},
		{observedError, stepReportOnly, stepReportOnly},
	}
}

// decide looks up the step for an observed state in the state table. deleting says whether the
// Proxy is being deleted.
func decide(observed observedState, deleting bool) step {
	for _, r := range rows() {
		if r.observed == observed {
			if deleting {
				return r.deleting
			}
			return r.active
		}
	}
	return stepReportOnly
}

// classify converts the result of the provider's Get call to an observedState.
func classify(ref provider.Ref, inst *provider.Instance, err error) observedState {
	if err != nil {
		switch provider.Class(err) {
		case provider.ErrNotFound:
			return observedNotFound
		case provider.ErrConflict:
			if provider.Reason(err) == provider.ReasonAbsenceUnproven {
				return observedConflictUnconfirmed
			}
			return observedConflict
		}
		return observedError
	}

	// Compare attempt numbers only if the instance exists at the backend, which is when it has an
	// identity.
	if inst.Identity != "" && inst.Marks.Attempt != ref.Attempt {
		if inst.Marks.Attempt < ref.Attempt {
			return observedOlderAttempt
		}
		return observedNewerAttempt
	}

	switch inst.State {
	case provider.StateProvisioning:
		if inst.Identity == "" && inst.Marks == (provider.Marks{}) {
			return observedNotVisible
		}
		return observedProvisioning
	case provider.StateRunning:
		return observedRunning
	case provider.StateStopped, provider.StateTerminated:
		return observedStopped
	case provider.StateDeleting:
		return observedDeleting
	case provider.StateFailed:
		if inst.Left {
			return observedFailedWithResources
		}
		return observedFailedNoResources
	case provider.StateUnknown:
		// Handled below, together with any state that this switch does not list.
	}
	return observedUnknown
}
