package main

const (
	kubernetesTests = "./internal/providers/kubernetes"
	kubernetesDir   = "internal/providers/kubernetes/"
)

// kubernetesMutants break the safety rules that every provider must keep, in the kubernetes provider.
func kubernetesMutants() []mutant {
	const conforms = "TestConforms"
	all := []mutant{
		{rule: "R3", what: "a Pod is created after its window has closed", file: "create.go",
			from: "	if err := p.window.CheckSend(p.name, ref); err != nil {\n		return err\n	}\n	left := p.window.Deadline(ref).Sub(p.window.Clock.Now())",
			to:   "	left := p.window.CallTimeout", test: conforms, sub: "/create-checks-its-window-before-sending"},
		{rule: "R4", what: "create succeeds on a Pod of another attempt", file: "look.go",
			from: "case m.Attempt != ref.Attempt:", to: "case m.Attempt < 0:", test: conforms, sub: "/create-refuses-beside-an-older-attempt"},
		{rule: "R4", what: "create succeeds although another attempt was faster", file: "create.go",
			from: "	return p.sameAttempt(op, ref, found)\n", to: "	return nil\n", test: conforms, sub: "/create-judges-who-was-faster"},
		{rule: "R5", what: "a missing Pod counts as gone at once", file: "get.go",
			from: "\n	if !passed {", to: "\n	if !passed && false {", test: conforms, sub: "/get-says-provisioning-within-the-window"},
		{rule: "R5", what: "a Pod counts as gone although its namespace cannot be read", file: "get.go",
			from: "p.api.namespace(ctx, at.namespace); err != nil {", to: "ctx.Err(); err != nil {", test: "TestAbsenceNeedsAReadableNamespace"},
		{rule: "R5", what: "an instance counts as gone while its Secret exists", file: "get.go",
			from: "	if secret != nil {", to: "	if secret != nil && false {", test: conforms, sub: "/get-shows-what-parts-are-left"},
		{rule: "R6", what: "a Pod outside the provider's namespaces is not found", file: "kubernetes.go",
			from: "return place{}, provider.Wrap(provider.ErrPermanent,", to: "return place{}, provider.Wrap(provider.ErrNotFound,",
			test: conforms, sub: "/get-scope-mismatch"},
		{rule: "R7", what: "delete removes a Pod of another attempt", file: "delete.go",
			from: "marksOf(o).Attempt != ref.Attempt || ", to: "", test: conforms, sub: "/delete-spares-another-attempt"},
		{rule: "R7", what: "delete removes a Pod with another UID", file: "delete.go",
			from: "ref.Identity != string(all[0].UID) {", to: "false {", test: conforms, sub: "/delete-spares-another-identity"},
		{rule: "R7", what: "delete names the Pod without its UID", file: "api.go",
			from: "&metav1.Preconditions{UID: &uid},", to: "nil,", test: conforms, sub: "/delete-is-bound-to-what-it-saw"},
		{rule: "R12", what: "delete removes a foreign Pod", file: "delete.go",
			from: "found.pod != nil && p.ours(&found.pod.ObjectMeta, ref) {", to: "found.pod != nil {", test: conforms, sub: "/delete-spares-foreign"},
		{rule: "R12", what: "delete removes a foreign Secret", file: "delete.go",
			from: "found.secret != nil && p.ours(&found.secret.ObjectMeta, ref) {", to: "found.secret != nil {", test: "TestDelete_SparesTheSecretOfAnotherInstallation"},
		{rule: "R12", what: "create adopts a foreign Pod", file: "look.go",
			from: "p.foreign(s, ref.UID); err != nil {", to: "error(nil); err != nil {", test: conforms, sub: "/create-refuses-foreign"},
		{rule: "R23", what: "a Pod without credentials or allowClients", file: "plan.go",
			from: "len(p.config.AllowClients) == 0 {", to: "len(p.config.AllowClients) < 0 {", test: "TestClientsInsteadOfCredentials"},
		{rule: "R23", what: "Squid does not ask for the credentials", file: "squid.go",
			from: "		line(\"http_access deny !authenticated\")\n", to: "", test: "TestRestrictionsComeBeforeNames"},
		{rule: "R23", what: "Squid ignores allowClients", file: "squid.go",
			from: "		line(\"http_access deny !clients\")\n", to: "", test: "TestRestrictionsComeBeforeNames"},
	}

	for i := range all {
		all[i].file, all[i].pkg = kubernetesDir+all[i].file, kubernetesTests
	}
	return all
}
