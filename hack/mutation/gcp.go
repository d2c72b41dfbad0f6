package main

const gcpDir = "internal/providers/gcp/"

// gcpMutants break the rules that every provider must implement itself. The mutant of R23 is in providerMutants.
func gcpMutants() []mutant {
	return []mutant{
		{rule: "R4", what: "gcp: create succeeds on another attempt", file: gcpDir + "create.go",
			from: "	if m.Attempt != ref.Attempt {", to: "	if m.Attempt < 0 {",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R5", what: "gcp: a missing VM is absent at once", file: gcpDir + "get.go",
			from: "	proven := passed || p.decided(ref, creation)", to: "	proven := true",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R5", what: "gcp: a VM is absent while its insert runs", file: gcpDir + "get.go",
			from: "	case creation.running():", to: "	case creation.running() && !proven:",
			pkg: gcpTests, test: "TestNothingIsAbsentWhileItsCreationRuns"},
		{rule: "R6", what: "gcp: an ID outside the scope is not found", file: gcpDir + "gcp.go",
			from: "provider.Wrap(provider.ErrPermanent, op, p.name, id,", to: "provider.Wrap(provider.ErrNotFound, op, p.name, id,",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R7", what: "gcp: delete ignores the attempt", file: gcpDir + "delete.go",
			from: "	if m.Attempt != ref.Attempt || ", to: "	if ",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R7", what: "gcp: delete ignores the identity", file: gcpDir + "delete.go",
			from: ` || ref.Identity != "" && ref.Identity != id {`, to: " {",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R7", what: "gcp: delete addresses the VM by name", file: gcpDir + "delete.go",
			from: "p.api.deleteInstance(ctx, at.zone, id, token)", to: "p.api.deleteInstance(ctx, at.zone, at.name, token)",
			pkg: gcpTests, test: "TestDeleteSparesWhatHasTakenTheName"},
		{rule: "R12", what: "gcp: delete removes a foreign VM", file: gcpDir + "delete.go",
			from: "	if err := p.owner.Foreign(m, ref.UID); err != nil {", to: "	if err := error(nil); err != nil {",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R12", what: "gcp: create adopts a foreign VM", file: gcpDir + "create.go",
			from: "	if err := p.owner.Foreign(m, ref.UID); err != nil {", to: "	if err := error(nil); err != nil {",
			pkg: gcpTests, test: "TestConforms", sub: "/at_once"},
		{rule: "R12", what: "gcp: a foreign firewall rule is overwritten", file: gcpDir + "firewall.go",
			from: "	case found.Description != p.ruleMarks():", to: "	case false:",
			pkg: gcpTests, test: "TestSomebodyElsesRule"},
	}
}
