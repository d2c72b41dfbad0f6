package main

// electionMutants break the rules of a leader that loses the API server.
func electionMutants() []mutant {
	const dir, pkg = "internal/operator/election/", "./internal/operator/election"
	const programs, afterItsTerm = "./test/operator", "TestPartition_ALeaderChangesNothingAfterItsTerm"
	const withValkey = "TestOutage_WithValkeyCappedProxiesAreWithheld"
	const unreadableSecrets = "TestOutage_UnreadableSecretsStopOnlyWhatDependsOnThem"
	return []mutant{
		{rule: "R65", what: "a standby waits longer although its requests work", file: dir + "candidate.go",
			from: "		c.grace = noGrace\n", to: "		c.termEnd = c.termEnd.Add(r.term)\n", pkg: pkg, test: "TestAStandbyTakesOverInTimeButOnlyAfterTheLeaderStopsActing"},
		{rule: "R65", what: "a standby takes the Lease during a term", file: dir + "candidate.go",
			from: "	if now.Before(c.termEnd) {", to: "	if now.Before(c.termEnd.Add(-t.timeout)) {", pkg: pkg, test: "TestTwoReplicasNeverActAtOnce"},
		{rule: "R65", what: "the holder gets no term after an outage for all", file: dir + "candidate.go",
			from: "	c.graceLeft = c.seen.term", to: "	c.graceLeft = 0", pkg: pkg, test: "TestTheLeaderOutlastsAnOutageForAllReplicas"},
		{rule: "R65", what: "each failure gives the holder another term", file: dir + "candidate.go",
			from: "	if c.grace == noGrace {", to: "	if true {", pkg: pkg, test: "TestFlappingDoesNotKeepADeadLeader"},
		{rule: "R65", what: "a standby leads with the Proxies from before its outage", file: dir + "elector.go",
			from: "e.o.Caches.ProxiesAreStale()", to: "false", pkg: pkg, test: "TestStaleProxiesDelayATakeoverByAtMostAMinute"},
		{rule: "R65", what: "the election reuses a dead connection", file: dir + "connection.go",
			from: "			closeAtOnce(*conn)\n", to: "", pkg: programs, test: "TestPartition_ALeaderWhoseConnectionDiesKeepsItsTermAndItsWatches"},
		{rule: "R66", what: "work outlasts the term", file: dir + "mandate.go",
			from: "context.AfterFunc(term, cancel)", to: "context.AfterFunc(term, func() {})", pkg: pkg, test: "TestALeadersWorkEndsWithItsTermAndResumesWithTheNext"},
		{rule: "R66", what: "a leader acts on the objects from before a restore", file: dir + "elector.go",
			from: "		e.o.Caches.Relist()\n", to: "", pkg: programs, test: "TestOutage_ARestoredAPIServerIsReadAgain"},
		{rule: "R66", what: "a leader acts with stale Proxies or pools", file: "internal/operator/core.go",
			from: "FleetIsStale: env.FleetIsStale, ", to: "", pkg: programs, test: "TestOutage_UnreadableProxiesOrPoolsStopEveryChangeAndShow"},
		{rule: "R66", what: "stale Secrets stop all management", file: "internal/operator/staleness.go",
			from: "c.IsStale(kindProxy, v1alpha1.KindProxyPool)", to: "c.IsStale(kindProxy, v1alpha1.KindProxyPool, kindSecret)", pkg: programs, test: unreadableSecrets},
		{rule: "R66", what: "stale Secrets replace an instance", file: "internal/operator/core.go",
			from: " SecretsAreStale: env.SecretsAreStale,", to: "", pkg: programs, test: unreadableSecrets},
		{rule: "R66", what: "stale Secrets change credentials", file: "internal/controller/proxy/rotate.go",
			from: "	if ps.usesStaleSecrets() {", to: "	if false {", pkg: reconciler, test: "TestStaleSecretsNeitherReplaceAnInstanceNorChangeItsCredentials"},
		{rule: "R66", what: "a pool's reconcile goes on after the term", file: "internal/controller/pool/reconciler.go",
			from: "ctx, cancel = r.WithinTerm(ctx)", to: "_, cancel = r.WithinTerm(ctx)", pkg: "./internal/controller/pool", test: "TestTheEndOfATermCancelsARunningReconcile"},
		{rule: "R66", what: "a running reconcile goes on after the term", file: "internal/controller/proxy/controller.go",
			from: "ctx, cancel = r.WithinTerm(ctx)", to: "_, cancel = r.WithinTerm(ctx)", pkg: reconciler, test: "TestAReconcileThatOutlastsItsTermChangesNothing"},
		{rule: "R66", what: "the collector goes on after the term", file: "internal/operator/core.go",
			from: "fenced(c.leadership, c.Collector)", to: "c.Collector", pkg: programs, test: afterItsTerm},
		{rule: "R67", what: "a leader that is cut off leases capped proxies", file: "internal/engine/lease/journal.go",
			from: "	case j.termOver:", to: "	case false:", pkg: leases, test: "TestCutOff_OnlyCappedProxiesAreWithheldAndTheStoreIsStillWritten"},
		{rule: "R67", what: "a leader that is cut off takes the store from its successor", file: "internal/engine/lease/writer.go",
			from: " && w.o.InTerm() {", to: " {", pkg: leases, test: "TestCutOff_ALeaderDoesNotLoadTheStore"},
		{rule: "R67", what: "the ledger is not told of the term", file: "internal/engine/engine.go",
			from: "	o.Lease.InTerm = o.InTerm\n", to: "", pkg: programs, test: withValkey},
		{rule: "R67", what: "the ledger is not told that Valkey is shared", file: "internal/operator/leasestore.go",
			from: ", shared: true}", to: "}", pkg: programs, test: withValkey},
		{rule: "R67", what: "a leader without a store withholds capped proxies", file: "internal/engine/lease/ledger.go",
			from: "	if !l.o.SharedStore && l.o.StartupHold == 0 {", to: "	if false {", pkg: programs, test: "TestOutage_TheOnlyOperatorKeepsItsLedger"},
		{rule: "R67", what: "a startup hold does not withhold capped proxies", file: "internal/engine/lease/ledger.go",
			from: " && l.o.StartupHold == 0 {", to: " {", pkg: leases, test: "TestCutOff_WithoutASharedStoreOnlyAStartupHoldWithholdsCappedProxies"},
	}
}
