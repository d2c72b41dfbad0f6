package proxy

import "github.com/egress-proxies/egress-proxies-operator/internal/provider"

// observedState is what a pass saw under the recorded ID.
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
	// observedConflictUnconfirmed: foreign, but a creation of ours may still be on its way.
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

// step is what a pass does about it.
type step string

const (
	// stepCreateNext: plan, write ID and attempt + 1, create.
	stepCreateNext step = "record the next attempt, create"
	// stepRepeatCreate: write a new requestedAt, create the same attempt; once per answer that got lost.
	stepRepeatCreate step = "update requestedAt, repeat the create call once"
	// stepPoll: look again; what has not come up within the provisioning time-out is given up.
	stepPoll step = "poll; after the provisioning timeout, treat as failed"
	// stepAwait: look again.
	stepAwait step = "poll"
	// stepPublish: take address and condition over; nothing to do.
	stepPublish step = "publish the address; replace if Unhealthy for too long"
	// stepDelete: delete what was seen, by its identity.
	stepDelete step = "delete"
	// stepGiveUp: delete what never ran; what did is replaced like one that stopped, for a backend may reboot or evict
	// everything at once.
	stepGiveUp step = "delete; if it ever ran, treat as stopped"
	// stepReplace: check that a new instance can be made, take a place of the budget, drain, then delete.
	stepReplace step = "plan, take a rollout slot, drain, delete"
	// stepReplaceDead: take a place of the budget, then delete; what dies young comes back with growing waits.
	stepReplaceDead step = "back off after early failures, take a recovery slot, delete"
	// stepReportOnly: touch nothing, say why, look again slowly.
	stepReportOnly step = "report only"
	// stepRetryLater: wait out the failure, then stepCreateNext.
	stepRetryLater step = "back off, then record the next attempt"
	// stepAdopt: read live; take the found attempt over if the record is still older, else drop the pass.
	stepAdopt step = "reread the Proxy; adopt the instance if still newer"
	// stepRemoveFinalizer: remove the finalizer if a live list shows no other instance of the UID.
	stepRemoveFinalizer step = "remove the finalizer"
)

// row is one line of the state table.
type row struct {
	observed observedState
	active   step
	deleting step
}

// rows returns the state table: what is done about each sight while the Proxy lives and while it is being deleted. The
// design's explicit-state model was checked over exactly these rows; change them only with it.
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

// decide returns the table's answer.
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

// classify turns the answer of a Get into a sight.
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
	// Only what is visible can be of another attempt.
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
		// As is every state that has no name here.
	}
	return observedUnknown
}
