package main

// storeMutants break the rules of the lease store.
func storeMutants() []mutant {
	const dir, pkg = "internal/engine/lease/", "./internal/engine/lease"
	const crash = "TestStore_WhatIsAcknowledgedSurvivesACrash"
	return []mutant{
		{rule: "R46", what: "a grant is acknowledged before the store has it", file: dir + "acquire.go",
			from: "l.awaitStore(ctx, result.lease.version,", to: "l.awaitStore(ctx, 0,", pkg: pkg, test: crash},
		{rule: "R46", what: "a renewal is not stored", file: dir + "leases.go",
			from: "	t.journal.lease(r)\n	t.live.moved(r)", to: "	t.live.moved(r)", pkg: pkg, test: crash},
		{rule: "R46", what: "a release is not stored", file: dir + "journal.go",
			from: "case how != endExpired:", to: "case how == endGone:", pkg: pkg, test: crash},
		{rule: "R47", what: "a capped lease is granted from memory", file: dir + "journal.go",
			from: "	case j.state == storeDown:\n		return ErrStoreUnavailable", to: "	case false:\n		return ErrStoreUnavailable", pkg: pkg, test: "TestStore_WhileItIsDownOnlyCappedProxiesAreWithheld"},
		{rule: "R47", what: "a drain ends before the store is loaded", file: dir + "drain.go",
			from: "if !l.journal.loaded {", to: "if l.journal.state == storeLoading {", pkg: pkg, test: "TestStore_ALeaderThatCannotLoadWithholdsCapsAndDrainsAndMergesLater"},
		{rule: "R48", what: "a replaced leader goes on from memory", file: dir + "writer.go",
			from: "case errors.Is(err, store.ErrFenced):\n		return err", to: "case errors.Is(err, context.Canceled):\n		return err", pkg: pkg, test: "TestStore_ALeaderThatHasBeenReplacedGrantsNothing"},
	}
}
