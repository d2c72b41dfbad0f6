package proxy

import "github.com/egress-proxies/egress-proxies-operator/internal/provider"

// sight is what a pass saw under the recorded ID.
type sight string

const (
	sightNoAttempt    sight = "No attempt in the status"
	sightNotFound     sight = "NotFound"
	sightNothingYet   sight = "Provisioning, not yet visible"
	sightProvisioning sight = "Provisioning"
	sightRunning      sight = "Running, up to date"
	sightDrifted      sight = "Running, drifted or replacement requested"
	sightStopped      sight = "Stopped or Terminated"
	sightDeleting     sight = "Deleting"
	sightFailedLeft   sight = "Failed, resources remain"
	sightFailedClean  sight = "Failed, no resources remain"
	sightUnknown      sight = "Unknown"
	sightOlder        sight = "Older attempt"
	sightNewer        sight = "Newer attempt"
	sightConflict     sight = "Conflict"
	// sightConflictEarly: foreign, but a creation of ours may still be on its way.
	sightConflictEarly sight = "Conflict, own instance may still appear"
	sightError         sight = "Error"
)

// progress is the condition message for an instance that is being created or deleted.
func (s sight) progress() string {
	if s == sightNothingYet {
		return "waiting for the requested instance to appear at the backend"
	}
	if s == sightDeleting {
		return "waiting for the backend to finish deleting the instance"
	}
	return "waiting for the instance to start"
}

// step is what a pass does about it.
type step string

const (
	// stepCreateNext: plan, write ID and attempt + 1, create.
	stepCreateNext step = "record the next attempt, create"
	// stepResume: write a new requestedAt, create the same attempt; once per answer that got lost.
	stepResume step = "update requestedAt, repeat the create call once"
	// stepPoll: look again; what has not come up within the provisioning time-out is given up.
	stepPoll step = "poll; after the provisioning timeout, treat as failed"
	// stepAwait: look again.
	stepAwait step = "poll"
	// stepSettle: take address and condition over; nothing to do.
	stepSettle step = "publish the address; replace if Unhealthy for too long"
	// stepDelete: delete what was seen, by its identity.
	stepDelete step = "delete"
	// stepGiveUp: delete what never ran; what did is replaced like one that stopped, for a backend may reboot or evict
	// everything at once.
	stepGiveUp step = "delete; if it ever ran, treat as stopped"
	// stepReplace: check that a new instance can be made, take a place of the budget, drain, then delete.
	stepReplace step = "plan, take a rollout slot, drain, delete"
	// stepReplaceDead: take a place of the budget, then delete; what dies young comes back with growing waits.
	stepReplaceDead step = "back off after early failures, take a recovery slot, delete"
	// stepHold: touch nothing, say why, look again slowly.
	stepHold step = "report only"
	// stepRetryLater: wait out the failure, then stepCreateNext.
	stepRetryLater step = "back off, then record the next attempt"
	// stepRestored: read live; take the found attempt over if the record is still older, else drop the pass.
	stepRestored step = "reread the Proxy; adopt the instance if still newer"
	// stepRelease: remove the finalizer if a live list shows no other instance of the UID.
	stepRelease step = "remove the finalizer"
)

// row is one line of the state table.
type row struct {
	seen     sight
	living   step
	deleting step
}

// rows returns the state table: what is done about each sight while the Proxy lives and while it is being deleted. The
// design's explicit-state model was checked over exactly these rows; change them only with it.
func rows() []row {
	return []row{
		{sightNoAttempt, stepCreateNext, stepRelease},
		{sightNotFound, stepCreateNext, stepRelease},
		{sightNothingYet, stepResume, stepAwait},
		{sightProvisioning, stepPoll, stepDelete},
		{sightRunning, stepSettle, stepDelete},
		{sightDrifted, stepReplace, stepDelete},
		{sightStopped, stepReplaceDead, stepDelete},
		{sightDeleting, stepAwait, stepAwait},
		{sightFailedLeft, stepGiveUp, stepDelete},
		{sightFailedClean, stepRetryLater, stepRelease},
		{sightUnknown, stepHold, stepDelete},
		{sightOlder, stepDelete, stepDelete},
		{sightNewer, stepRestored, stepDelete},
		{sightConflict, stepHold, stepRelease},
		{sightConflictEarly, stepHold, stepAwait},
		{sightError, stepHold, stepHold},
	}
}

// decide returns the table's answer.
func decide(seen sight, deleting bool) step {
	for _, r := range rows() {
		if r.seen == seen {
			if deleting {
				return r.deleting
			}
			return r.living
		}
	}
	return stepHold
}

// look turns the answer of a Get into a sight.
func look(ref provider.Ref, inst *provider.Instance, err error) sight {
	if err != nil {
		switch provider.Class(err) {
		case provider.ErrNotFound:
			return sightNotFound
		case provider.ErrConflict:
			if provider.Reason(err) == provider.ReasonAbsenceUnproven {
				return sightConflictEarly
			}
			return sightConflict
		}
		return sightError
	}
	// Only what is visible can be of another attempt.
	if inst.Identity != "" && inst.Marks.Attempt != ref.Attempt {
		if inst.Marks.Attempt < ref.Attempt {
			return sightOlder
		}
		return sightNewer
	}
	switch inst.State {
	case provider.StateProvisioning:
		if inst.Identity == "" && inst.Marks == (provider.Marks{}) {
			return sightNothingYet
		}
		return sightProvisioning
	case provider.StateRunning:
		return sightRunning
	case provider.StateStopped, provider.StateTerminated:
		return sightStopped
	case provider.StateDeleting:
		return sightDeleting
	case provider.StateFailed:
		if inst.Left {
			return sightFailedLeft
		}
		return sightFailedClean
	case provider.StateUnknown:
		// As is every state that has no name here.
	}
	return sightUnknown
}
