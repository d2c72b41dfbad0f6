package proxy

import "testing"

func TestEveryObservedStateHasARow(t *testing.T) {
	hasRow := map[observedState]bool{}
	for _, r := range rows() {
		if hasRow[r.observed] {
			t.Errorf("%s has two rows", r.observed)
		}
		hasRow[r.observed] = true
	}

	for _, s := range []observedState{
		observedNoAttempt, observedNotFound, observedNotVisible, observedProvisioning,
		observedRunning, observedDrifted, observedStopped, observedDeleting,
		observedFailedWithResources, observedFailedNoResources, observedUnknown, observedOlderAttempt,
		observedNewerAttempt, observedConflict, observedConflictUnconfirmed, observedError,
	} {
		if !hasRow[s] {
			t.Errorf("%s has no row", s)
		}
	}
}
