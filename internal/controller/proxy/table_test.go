package proxy

import "testing"

func TestEverySightHasARow(t *testing.T) {
	seen := map[sight]bool{}
	for _, r := range rows() {
		if seen[r.seen] {
			t.Errorf("%s has two rows", r.seen)
		}
		seen[r.seen] = true
	}
	for _, s := range []sight{
		sightNoAttempt, sightNotFound, sightNothingYet, sightProvisioning, sightRunning, sightDrifted, sightStopped, sightDeleting,
		sightFailedLeft, sightFailedClean, sightUnknown, sightOlder, sightNewer, sightConflict, sightConflictEarly, sightError,
	} {
		if !seen[s] {
			t.Errorf("%s has no row", s)
		}
	}
}
