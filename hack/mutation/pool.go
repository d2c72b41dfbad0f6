package main

// poolMutants break the rules of ProxyPools.
func poolMutants() []mutant {
	const dir, pkg = "internal/controller/pool/", "./internal/controller/pool"
	const property = "TestPool_KeepsItsBoundsUnderRandomEditsAndFaults"
	const banned = "TestSurge_BannedMembersDoNotCountWhileRequestsWait"
	const reinstalled = "TestInstallation_APoolKeepsItsMembersUntilTheIDIsRightAgain"
	const admitted = "TestAdmission_ChangedFieldsCauseNoWrites"
	return []mutant{
		{rule: "R42", what: "a pool exceeds its surge", file: dir + "decide.go",
			from: "min(missing, room)", to: "max(missing, min(missing, room))", pkg: pkg, test: property},
		{rule: "R42", what: "banned members exceed a stated maxSurge", file: dir + "size.go",
			from: "strategy.MaxSurge == nil)", to: "true)", pkg: pkg, test: banned},
		{rule: "R42", what: "banned members exceed the surge although no request waits", file: dir + "decide.go",
			from: "d.mayExceedSurge(m) && m.use.Awaited", to: "d.mayExceedSurge(m)", pkg: pkg, test: banned},
		{rule: "R42", what: "requests for another site let banned members exceed the surge", file: "internal/engine/lease/awaited.go",
			from: " && s.cooldownFor(w.target, now).Banned", to: "", pkg: pkg, test: banned},
		{rule: "R42", what: "banned members are replaced in turn while requests wait", file: dir + "decide.go",
			from: "d.surge + uncounted", to: "d.surge + 0*uncounted", pkg: pkg, test: banned},
		{rule: "R42", what: "a pool acts on a stale cache", file: dir + "reconciler.go",
			from: "if err := r.read(ctx, true); err != nil {", to: "if err := r.read(ctx, false); err != nil {", pkg: pkg, test: "TestReconcile_AStaleCacheCreatesAndDeletesNothing"},
		{rule: "R43", what: "a pool deletes a member before its replacement is Ready", file: dir + "remove.go",
			from: "m.serving() && serving <= floor {", to: "m.serving() && serving < floor {", pkg: pkg, test: property},
		{rule: "R43", what: "maxUnavailable applies to an untested template", file: dir + "remove.go",
			from: "(works || d.surge == 0)", to: "(works || d.surge >= 0)", pkg: pkg, test: "TestRollout_ABadTemplateKeepsEveryReadyMember"},
		{rule: "R43", what: "an untested health check reaches Ready members", file: dir + "update.go",
			from: "(passed || m.failsProbes())", to: "(passed || m.ready())", pkg: pkg, test: "TestRollout_ABadTemplateKeepsEveryReadyMember"},
		{rule: "R44", what: "a replacement that deletes first is free", file: dir + "remove.go",
			from: "if spare <= 0 && !d.spend() {", to: "if spare < -d.desired && !d.spend() {", pkg: pkg, test: "TestRotation_AFloodOfReportsNeverExceedsMaxPerHour"},
		{rule: "R44", what: "cooldowns grow a pool for free", file: dir + "size.go",
			from: "d.desired < wanted && d.spend();", to: "d.desired < wanted;", pkg: pkg, test: "TestAutoscaling_MembersInCooldownAreNoCapacityWithinTheBudget"},
		{rule: "R45", what: "the members of a vanished pool stay", file: dir + "reconciler.go",
			from: "} else if p.DeletionTimestamp.IsZero() {", to: "} else if r.pool != nil {", pkg: pkg, test: property},
		{rule: "R45", what: "orphans are deleted", file: dir + "reconciler.go",
			from: "r.pool.Finalizers, metav1.FinalizerOrphanDependents)", to: "r.pool.Finalizers, metav1.FinalizerDeleteDependents)", pkg: pkg, test: "TestDelete_OrphansAreKept"},
		{rule: "R63", what: "a pool removes the members of another installation", file: dir + "installation.go",
			from: "case c == causeNone, m.owned():", to: "case c == causeNone, m.owned(), m.foreign():", pkg: pkg, test: reinstalled},
		{rule: "R63", what: "a pool removes members before their instances are looked up", file: dir + "installation.go",
			from: "case rec.ObservedBy != installation:", to: "case false:", pkg: pkg, test: reinstalled},
		{rule: "R63", what: "a pool grows to make up for the members of another installation", file: dir + "size.go",
			from: "if slices.ContainsFunc(d.members, (*member).foreign) {", to: "if false {", pkg: pkg, test: reinstalled},
		{rule: "R64", what: "a pool compares the health check that admission has changed", file: dir + "update.go",
			from: "return hash == t.checkHash", to: "return hash == t.checkHash && sameCheck(&p.Spec, &t.spec)", pkg: pkg, test: admitted},
		{rule: "R64", what: "a pool compares the other fields that admission has changed", file: dir + "update.go",
			from: "[v1alpha1.AnnotationPoolFieldsHash]; recorded {", to: "[v1alpha1.AnnotationPoolFieldsHash]; recorded && false {", pkg: pkg, test: admitted},
		{rule: "R64", what: "an upgrade takes admission for a change of the template", file: dir + "admission.go",
			from: "m.needsDryRun = true", to: "m.needsDryRun = false", pkg: pkg, test: "TestAdmission_AnUpgradeReplacesAMemberOnlyForAChangedTemplate"},
	}
}
